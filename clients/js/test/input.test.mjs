// The worker's side of input streams.
import assert from "node:assert/strict";
import { Busy } from "../mpreg.mjs";
import { client, failure, fakeNode, gate, Queue, test } from "./support.mjs";
import * as workers from "./workers.mjs";

const streamed = { args: [null], input: 0 };
const module = new URL("thread-functions.mjs", import.meta.url);
const item = (value) => JSON.stringify({ role: "input", u: "w", item: value });
const end = (items) => ({ role: "input-end", u: "w", items });

/** Suppresses the notice that a function has waited for a second, which a stalled machine would send at any point. */
function serving(t, functions) {
  const start = setTimeout;
  t.mock.method(globalThis, "setTimeout", (callback, delay) => (delay === 1000 ? undefined : start(callback, delay)));
  return workers.serving(t, functions);
}

/** Serves functions that ignore a failure of their input, and report it to the queue failures. */
async function collecting(t) {
  const failures = new Queue();
  async function run(input) {
    const items = [];
    try {
      for await (const value of input) items.push(value instanceof Uint8Array ? [...value] : value);
    } catch (error) {
      failures.push(error);
    }
    return items;
  }
  return { failures, ...(await serving(t, { values: { run, input: { position: 0 } }, bytes: { run, input: { position: 0, bytes: true } } })) };
}

test("a plain argument arrives as a stream, or is rejected before the function runs", async (t) => {
  const { call } = await collecting(t);
  for (const [name, value, want] of [
    ["values", [1, null], [1, null]], ["values", null, []], ["bytes", null, []], ["bytes", "AQI=", [[1, 2]]],
    ["bytes", ["AQ==", Buffer.from([2])], [[1], [2]]],
  ]) {
    assert.deepEqual((await call(name, { args: [value] })).answer, want);
  }
  for (const [name, ...args] of [["values", 7], ["values", "ab"], ["values"], ["bytes", "a b!"], ["bytes", [1]], ["bytes", { type: "Buffer", data: [256] }]]) {
    const { executed, error } = await call(name, { args });
    assert.deepEqual([error.code, executed], [1006, "no"]);
  }
  assert.equal((await call("values", { args: [[], null], input: 1 })).error.code, 1006);
});

test("an incomplete input is an error for the function, and fails the call even if it is ignored", async (t) => {
  const { call, peer, failures } = await collecting(t);
  for (const [fault, code, details] of [[end(2), 1004, {}], [item("text!"), 1006, { argument: 0, item: 1 }], [{ role: "cancel", u: "w" }, 1003]]) {
    assert.equal((await call("bytes", streamed)).role, "pull");
    for (const message of [item("AQ=="), fault, end(1)]) peer.send(message);
    const { error } = await peer.next();
    assert.deepEqual([error.code, error.details], [code, details]);
    assert.equal((await failures.next()).message, error.message);
  }
  await call("values", streamed);
  peer.tcp.destroy();
  assert.equal((await failures.next()).name, "AbortError");
});

test("an input that has failed does not end cleanly at the next read", async (t) => {
  const outcomes = new Queue();
  async function run(input) {
    const items = input[Symbol.asyncIterator]();
    outcomes.push((await Promise.allSettled([items.next(), items.next()])).map(({ status }) => status));
  }
  const { call, peer } = await serving(t, { f: { run, input: { position: 0 } } });
  await call("f", streamed);
  peer.send(end(1));
  assert.deepEqual(await outcomes.next(), ["rejected", "rejected"]);
});

test("credit starts with the first read, follows the function, and is enforced", async (t) => {
  const turns = new Queue();
  async function run(input) {
    await turns.next();
    const items = input[Symbol.asyncIterator]();
    while (!(await items.next()).done) await turns.next();
  }
  const { peer } = await serving(t, { f: { run, input: { position: 0 } } });
  peer.call("w", "f", streamed);
  await peer.sync();
  assert.deepEqual(peer.values, []);
  turns.push();
  const { bytes } = await peer.next();
  const half = item("x".repeat(bytes / 2 - 64 - item("").length));
  peer.send(half);
  peer.send(half);
  await peer.sync();
  assert.deepEqual(peer.values, []);
  turns.push();
  assert.deepEqual(await peer.next(), { role: "pull", u: "w", bytes: bytes / 2 });
  peer.send(half);
  peer.send(item("beyond the credit"));
  await peer.sync();
  turns.push();
  turns.push();
  assert.match((await peer.next()).error.message, /exceeded the input stream's credit/);
});

test("the node learns when the function waits, and when it no longer does", async (t) => {
  const { call, peer } = await collecting(t);
  t.mock.restoreAll();
  await call("values", streamed);
  assert.equal((await peer.next()).bytes, 0);
  peer.send(item(1));
  assert.equal((await peer.next()).bytes, 1);
});

test("an input can be read once and during its call, and Busy declines only before that", async (t) => {
  const kept = gate();
  const first = (input) => input[Symbol.asyncIterator]().next();
  const offer = (run) => ({ run, input: { position: 0 } });
  const { call, peer } = await serving(t, {
    keep: offer((input) => kept.open(input)),
    again: offer((input) => first(input).then(() => first(input))),
    busy: offer(async (input, read) => {
      if (read) await first(input);
      throw new Busy();
    }),
  });
  await call("keep", streamed);
  assert.match((await failure(first(await kept.opened))).message, /after its call has ended/);
  assert.match((await call("again", { args: [[1]] })).error.message, /only once/);
  assert.equal((await call("busy", streamed)).executed, "no");
  await call("busy", { args: [null, true], input: 0 });
  peer.send(item(1));
  const { executed, error } = await peer.next();
  assert.deepEqual([executed, error.code], [undefined, 1011]);
});

test("a nested call gets the input, and is canceled if that is incomplete", async (t) => {
  const { call, peer } = await serving(t, { relay: { input: { position: 0 }, run(input) { return this.cluster.call("g", input); } } });
  const { u, cmds } = await call("relay", streamed);
  assert.equal(cmds[0].input, 0);
  peer.send({ role: "pull", u, bytes: 1000 });
  assert.equal((await peer.next()).role, "pull");
  peer.send(item("a"));
  assert.deepEqual(await peer.next(), { role: "input", u, item: "a" });
  peer.send(end(2));
  assert.deepEqual(await peer.next(), { role: "cancel", u });
  assert.match((await peer.next()).error.message, /ended after 1 of 2 items/);
});

test("a function in a thread reads its input", async (t) => {
  const { call, peer } = await serving(t, { size: { module, input: { position: 0, bytes: true } }, twice: { module, input: { position: 0 } } });
  assert.equal((await call("size", { args: [["AQI=", "AQ=="]] })).answer, 3);
  await call("size", streamed);
  peer.send(item(5));
  assert.deepEqual((await peer.next()).error.details, { argument: 0, item: 0 });
  await call("twice", { ...streamed, stream: true });
  peer.send(item(4));
  assert.equal((await peer.next()).item, 8);
  peer.send({ role: "cancel", u: "w" });
  assert.ok((await peer.next()).error);
  assert.deepEqual((await call("twice", { args: [[1, 2]] })).answer, [2, 4]);
});

test("the option input is checked", async (t) => {
  const cluster = client(t, (await fakeNode(t)).url);
  for (const input of [0, {}, { position: -1 }, { position: 0.5 }, { position: 0, text: true }]) {
    assert.throws(() => cluster.offer({ f: { run() {}, input } }), TypeError);
  }
});
