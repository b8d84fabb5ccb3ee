// Runs runtime.mjs in Node.js, Bun or Deno, with and without CBOR. It must end by itself.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createReadStream, readFileSync } from "node:fs";
import process from "node:process";
import { createInterface } from "node:readline";
import { Readable } from "node:stream";
import { setImmediate } from "node:timers/promises";
import * as cbor from "cborg";
import { Cluster } from "../mpreg.mjs";
import { check } from "./runtime.mjs";

const path = process.argv[2];
const sources = { "a Node.js stream": () => createReadStream(path), "a flowing stream": () => createReadStream(path).on("data", () => {}) };
if (globalThis.Bun) sources["Bun.file"] = () => globalThis.Bun.file(path);
if (globalThis.Deno) sources["Deno.open"] = () => globalThis.Deno.openSync(path).readable;

// conda-forge's Bun 1.3.11 crashes when any thread ends, also without mpreg.
const threads = globalThis.Bun ? undefined : new URL("thread-functions.mjs", import.meta.url);

for (const options of [{}, { cbor }]) {
  await check({ options, file: new File([readFileSync(path)], "data"), sources, threads });
}
await checkPushSources();
console.log("ok");

/** Reads sources only after the event on which the runtime would discard their data. */
async function checkPushSources() {
  const cluster = new Cluster();
  await cluster.offer({
    decode: { input: { position: 0, bytes: true }, async *run(chunks) { for await (const chunk of chunks) yield new TextDecoder().decode(chunk); } },
    mirror: { input: { position: 0 }, run: (items) => items },
  }).ready;
  const textAfter = async (event, items) => {
    await event;
    await setImmediate();
    let text = "";
    for await (const item of items) text += item;
    return text;
  };

  if (!globalThis.Deno) { // which runs without --allow-run
    const child = spawn("echo", ["output"]);
    assert.equal(await textAfter(once(child, "exit"), cluster.stream("decode", child.stdout)), "output\n");
  }
  const lines = createInterface({ input: Readable.from(["a\nb\n"]) });
  assert.equal(await textAfter(once(lines, "close"), cluster.stream("mirror", lines)), "ab");
  const missing = createInterface({ input: createReadStream(`${path}.missing`) });
  await assert.rejects(cluster.call("mirror", missing), { code: 1008 });
  cluster.close();
}
