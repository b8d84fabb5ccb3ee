// The connection to the Go test. script_test.go describes the protocol.
import { existsSync, readFileSync } from "node:fs";
import { createInterface } from "node:readline";

import { Cluster } from "../../../clients/js/mpreg.mjs";

// Without the package, the client uses JSON and the scenarios with binary values are skipped.
const cborg = new URL("../../../clients/js/node_modules/cborg/cborg.js", import.meta.url);
const cbor = existsSync(cborg) ? await import(cborg) : undefined;

// JSON.parse rounds large integers and JSON.stringify rejects BigInt, so both see them as marked strings.
const parse = (text) => JSON.parse(
  text.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|[-\d][-+.\de]*/g,
    (token) => (/^-?\d+$/.test(token) && !Number.isSafeInteger(Number(token)) ? `"bigint:${token}"` : token)),
  (_, value) => (typeof value === "string" && value.startsWith("bigint:") ? BigInt(value.slice(7)) : value));
const stringify = (line) => JSON.stringify(line, (_, value) => (typeof value === "bigint" ? `bigint:${value}` : value))
  .replace(/"bigint:(-?\d+)"/g, "$1");

const replies = new Map();
let lastID = 0;

/** Invokes an operation on an object of the test. */
export function ask(object, op, value) {
  console.log(stringify({ id: ++lastID, op, object, value }));
  return new Promise((resolve) => replies.set(lastID, resolve));
}

export function connect({ urls, token, ca, cert, key }) {
  const identity = cert ? { cert: readFileSync(cert), key: readFileSync(key) } : {};
  return new Cluster(urls, ca ? { cbor, token, tls: { ca: readFileSync(ca), ...identity } } : { cbor });
}

/** Performs the test's operations until the input ends. */
export function run(operations) {
  createInterface(process.stdin).on("line", async (text) => {
    const { id, op, value } = parse(text);
    if (!op) {
      replies.get(id)(value);
      replies.delete(id);
      return;
    }
    let result;
    try {
      result = await operations[op](value);
    } catch (error) {
      result = String(error.stack);
    }
    console.log(stringify({ id, value: result ?? null }));
  });
}
