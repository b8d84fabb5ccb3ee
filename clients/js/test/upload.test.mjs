// The caller's side of input streams.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createReadStream } from "node:fs";
import { createInterface } from "node:readline";
import { PassThrough, Readable } from "node:stream";
import { Keywords } from "../mpreg.mjs";
import { connected, failure, fakeNode, gate, load, outcome, test, twoNodes } from "./support.mjs";

const pull = (peer, { u }, bytes = 1 << 30) => peer.send({ role: "pull", u, bytes });

/** Reads the input of the next request, and responds with its items. */
async function echoInput(peer) {
  const request = await peer.next();
  pull(peer, request);
  const items = [];
  let message;
  while ((message = await peer.next()).role === "input") items.push(message.item);
  assert.deepEqual(message, { role: "input-end", u: request.u, items: items.length });
  peer.succeed(request, items);
}

test("each kind of source is streamed, and only bytes without boundaries are split", async (t) => {
  const { cluster, peer } = await connected(t, [await fakeNode(t)]);
  const large = () => new Uint8Array(70_000).fill(7);
  const [whole, ...split] = [70_000, 65_536, 4464].map((length) => Buffer.alloc(length, 7).toString("base64"));
  const web = (type) => new ReadableStream({ type, start(queue) { queue.enqueue(large()); queue.close(); } });
  for (const [source, want] of [
    [[1, undefined, { a: 2n }].values(), [1, null, { a: 2 }]],
    [[].values(), []],
    [(function* () { yield Promise.resolve(1); })(), [1]],
    [(async function* () { yield Buffer.from(large()); })(), [whole]],
    [{ async *[Symbol.asyncIterator]() { yield "a"; } }, ["a"]],
    [Object.assign(new File([large()], "a"), { path: "./a" }), split],
    [web("bytes"), split],
    [web(), [whole]],
    [new PassThrough().end(large()), split],
    [Readable.from([{ n: 1 }, large()]), [{ n: 1 }, whole]],
  ]) {
    const [items] = await Promise.all([cluster.call("f", source), echoInput(peer)]);
    assert.deepEqual(items, want);
  }
});

test("a source is read only as far as the credit goes, and is closed by an early response", async (t) => {
  const { cluster, peer } = await connected(t, [await fakeNode(t)]);
  const closed = gate();
  let read = 0;
  function* endless() {
    try {
      for (;;) yield ++read;
    } finally {
      closed.open();
    }
  }
  const call = cluster.call("f", "name", endless(), new Keywords({ k: 1 }));
  const request = await peer.next();
  const [{ args, input, kwargs }] = request.cmds;
  assert.deepEqual([request.refs, args, input, kwargs, read], ["strict", ["name", null], 1, { k: 1 }, 0]);
  pull(peer, request, 1);
  const cost = (await peer.next()).text.length + 64;
  pull(peer, request, cost - 1);
  await peer.sync();
  await peer.sync();
  assert.deepEqual([peer.values, read], [[], 2]);
  pull(peer, request, 1);
  assert.equal((await peer.next()).item, 2);
  peer.succeed(request, "enough");
  assert.equal(await call, "enough");
  await closed.opened;
  await peer.sync();
  assert.deepEqual(peer.values, []);
});

test("bytes are attached on a connection with CBOR", async (t) => {
  const cbor = await load("cborg");
  const { cluster, peer } = await connected(t, [await fakeNode(t, { protocol: "mpreg.cbor" })], { cbor });
  cluster.call("f", new Blob(["hi"])).catch(() => {});
  pull(peer, await peer.next());
  const { binary } = await peer.next();
  const end = 5 + binary.readUInt32BE(1);
  assert.deepEqual([JSON.parse(binary.subarray(5, end)).cbor, binary.subarray(end).toString("hex")], [[["/item", 3]], "426869"]);
});

test("a source that fails cancels the call instead of ending its input", async (t) => {
  const { cluster, peer } = await connected(t, [await fakeNode(t)]);
  const missing = createReadStream(new URL("missing", import.meta.url));
  for (const [source, items, code, check] of [
    [missing, 0, 1008, (error) => error.cause.code === "ENOENT"],
    [(function* () { yield 1; throw new RangeError(); })(), 1, 1008, (error) => error.cause instanceof RangeError],
    [[1, () => {}].values(), 1, 1006, (error) => error.details.item === 1],
    [[1, { deep: [Symbol()] }].values(), 1, 1006, (error) => error.details.item === 1],
  ]) {
    const call = failure(cluster.call("f", source));
    const request = await peer.next();
    if (source === missing && !missing.closed) await new Promise((resolve) => missing.on("close", resolve));
    pull(peer, request);
    for (let i = 0; i < items; i++) assert.equal((await peer.next()).role, "input");
    assert.deepEqual(await peer.next(), { role: "cancel", u: request.u });
    const error = await call;
    assert.deepEqual([error.code, error.executed, check(error)], [code, "yes", true]);
  }
});

test("idle streams are closed when the call ends, whether or not they were read", async (t) => {
  const { cluster, peer } = await connected(t, [await fakeNode(t)]);
  for (const pulled of [true, false]) {
    const canceled = gate();
    const node = new PassThrough();
    for (const [source, closed] of [[new ReadableStream({ cancel: canceled.open }), canceled.opened], [node, new Promise((resolve) => node.on("close", resolve))]]) {
      const call = outcome(cluster.call("f", source));
      const request = await peer.next();
      if (pulled) pull(peer, request);
      await peer.sync();
      peer.fail(request, 2001, { executed: "no" });
      assert.deepEqual(await call, [2001, pulled ? "yes" : "no"]);
      await closed;
      assert.deepEqual(await outcome(cluster.call("f", source)), [1006, "no"]);
    }
  }
  await peer.sync();
  assert.deepEqual([peer.values, cluster.logged.values], [[], []]);
});

test("a source that has ended or emitted data is rejected", async (t) => {
  const { cluster, peer } = await connected(t, [await fakeNode(t)]);
  const ended = Readable.from([]).resume();
  await once(ended, "end");
  const [flowing, paused, lines] = [new PassThrough().resume(), new PassThrough().on("data", () => {}), new PassThrough()];
  const closed = createInterface({ input: new PassThrough() });
  closed.close();
  const sources = [ended, flowing, paused, createInterface({ input: lines }), closed];
  await Promise.all([flowing, paused, lines].map((stream) => new Promise((resolve) => stream.once("data", resolve).write("lost\n"))));
  paused.pause();
  for (const source of sources) {
    const error = await failure(cluster.call("f", source));
    assert.deepEqual([error.code, error.executed, /already ended or emitted/.test(error.message)], [1006, "no", true]);
  }

  const afterHeader = new PassThrough({ objectMode: true });
  afterHeader.write("header");
  afterHeader.end("body").read();
  assert.deepEqual((await Promise.all([cluster.call("f", afterHeader), echoInput(peer)]))[0], ["body"]);
});

test("a flowing source waits for the function, and stays unread if another argument cannot be sent", async (t) => {
  const { cluster, peer } = await connected(t, [await fakeNode(t)]);
  const source = Readable.from(Array(1000).keys());
  assert.deepEqual(await outcome(cluster.stream("f", source, Symbol()).next()), [1006, "no"]);
  assert.equal(source.readableFlowing, null);
  let progress = 0;
  const call = cluster.call("f", source.on("data", () => progress++));
  await peer.sync();
  assert.deepEqual([progress, source.readableLength <= source.readableHighWaterMark], [0, true]);
  const [items] = await Promise.all([call, echoInput(peer)]);
  assert.deepEqual([items, progress], [[...Array(1000).keys()], 1000]);
});

test("a generator can be passed again only if it was not read", async (t) => {
  const { cluster, peer } = await connected(t, [await fakeNode(t)]);
  const source = (function* () { yield 1; })();
  const rejected = outcome(cluster.call("f", source));
  peer.fail(await peer.next(), 1001, { executed: "no" });
  assert.deepEqual(await rejected, [1001, "no"]);
  assert.deepEqual((await Promise.all([cluster.call("f", source), echoInput(peer)]))[0], [1]);
  assert.match((await failure(cluster.call("f", source))).message, /used by an earlier call/);
});

test("an iterable that repeats its iterator cannot be sent twice", async (t) => {
  const { cluster, peer } = await connected(t, [await fakeNode(t)]);
  const items = (async function* () { yield 1; })();
  const source = { [Symbol.asyncIterator]: () => items };
  assert.deepEqual((await Promise.all([cluster.call("f", source), echoInput(peer)]))[0], [1]);
  const again = failure(cluster.call("f", source));
  pull(peer, await peer.next(), 1);
  assert.match((await again).message, /used by an earlier call/);
});

test("a call is retried before the first pull, and never after it", async (t) => {
  const [a, b] = await twoNodes(t);
  const { cluster, peer } = await connected(t, [a, b]);
  const call = outcome(cluster.with({ idempotent: true }).call("f", [1, 2].values()));
  await peer.next();
  peer.tcp.destroy();
  const second = await b.next();
  pull(second, await second.next(), 1);
  assert.equal((await second.next()).item, 1);
  second.tcp.destroy();
  assert.deepEqual(await call, [1012, "yes"]);
});

test("a stream in any other place is rejected before it is sent", async (t) => {
  const { cluster, peer } = await connected(t, [await fakeNode(t)]);
  const blob = new Blob(["a"]);
  for (const args of [[blob, blob], [[blob]], [new Keywords({ blob })]]) {
    assert.match((await failure(cluster.call("f", ...args))).message, /only one, as a positional argument/);
  }
  for (const extend of [(request) => request.add("g"), (_, command) => command.atEach("a"), (_, command) => command.optional()]) {
    const request = cluster.request();
    extend(request, request.add("f", blob));
    assert.deepEqual(await outcome(request.run()), [1006, "no"]);
  }
  await peer.sync();
  assert.deepEqual(peer.values, []);
});

test("an aborted call closes its source", async (t) => {
  const { cluster } = await connected(t, [await fakeNode(t)]);
  const source = new PassThrough();
  const closed = once(source, "close");
  assert.equal(await failure(cluster.with({ signal: AbortSignal.abort("stop") }).call("f", source)), "stop");
  await closed;
});
