// Uses the client as a caller and as a worker, in whichever runtime imports it. TestJavaScriptRuntimes and
// TestPageUploads in test/clienttest provide the node, whose function sha256 takes a stream of bytes.
import { Cluster } from "../mpreg.mjs";

function expect(what, got, want) {
  if (JSON.stringify(got) !== JSON.stringify(want)) throw new Error(`${what}: got ${JSON.stringify(got)}, want ${JSON.stringify(want)}`);
}

async function collect(items) {
  const list = [];
  for await (const item of items) list.push(item);
  return list;
}

async function sha256(blob) {
  const digest = new Uint8Array(await crypto.subtle.digest("SHA-256", await blob.arrayBuffer()));
  return Array.from(digest, (byte) => byte.toString(16).padStart(2, "0")).join("");
}

/** Throws if a check fails. sources are further ways to read the file, and threads is a module with a function size. */
export async function check({ url, options, file, sources = {}, threads }) {
  const caller = new Cluster(url, options);
  const provider = new Cluster(url, options);
  let closed;
  const idleClosed = new Promise((resolve) => { closed = resolve; });
  await provider.offer({
    add: (a, b) => a + b,
    idle: () => new ReadableStream({ start: (queue) => queue.enqueue("first"), cancel: closed }),
    forward: { input: { position: 0, bytes: true }, run(input) { return this.cluster.call("sha256", input); } },
    twice: { input: { position: 0 }, async *run(input) { for await (const n of input) yield 2 * n; } },
    ...(threads && { size: { module: threads, input: { position: 0, bytes: true } } }),
  }).ready;

  expect("a call", await caller.call("add", 1, 2), 3);
  expect("a bidirectional stream", await collect(caller.stream("twice", [1, 2].values())), [2, 4]);

  const digest = await sha256(file);
  const dropped = Object.assign(file, { path: "./dropped" });
  expect("an upload through a worker", await caller.call("forward", dropped), digest);
  for (const [name, open] of Object.entries({ "a ReadableStream": () => file.stream(), ...sources })) {
    expect(name, await caller.call("sha256", open()), digest);
  }
  if (threads) expect("a function in a thread", await caller.call("size", file), file.size);
  for (const value of [{ dropped }, dropped, Object.assign(new Response("a"), { label: 1 })]) {
    expect("a value that cannot be sent", await caller.call("add", value, 1).catch((error) => [error.code, error.executed]), [1006, "no"]);
  }

  const items = caller.stream("idle");
  await items.next();
  await Promise.all([items.next(), items.return(), idleClosed]);

  caller.close();
  provider.close();
}
