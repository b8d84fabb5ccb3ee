// Runs runtime.mjs in Node.js, Bun or Deno, with and without CBOR. It must end by itself.
import { createReadStream, readFileSync } from "node:fs";
import process from "node:process";
import * as cbor from "cborg";
import { check } from "./runtime.mjs";

const path = process.argv[2];
const sources = { "a Node.js stream": () => createReadStream(path) };
if (globalThis.Bun) sources["Bun.file"] = () => globalThis.Bun.file(path);
if (globalThis.Deno) sources["Deno.open"] = () => globalThis.Deno.openSync(path).readable;

// conda-forge's Bun 1.3.11 crashes when any thread ends, also without mpreg.
const threads = globalThis.Bun ? undefined : new URL("thread-functions.mjs", import.meta.url);

for (const options of [{}, { cbor }]) {
  await check({ options, file: new File([readFileSync(path)], "data"), sources, threads });
}
console.log("ok");
