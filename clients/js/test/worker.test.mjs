import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { Busy, MpregError } from "../mpreg.mjs";
import { client, failure, fakeNode, gate, outcome, Queue, script, twoNodes } from "./support.mjs";

/** Returns a worker that is registered with the first of the nodes, and that node's end. */
async function registered(t, functions, nodes, confirmation) {
  nodes ??= [await fakeNode(t)];
  const cluster = client(t, nodes.map(({ url }) => url));
  const worker = cluster.offer(functions);
  const peer = await nodes[0].next();
  const hello = await peer.answer(confirmation);
  await worker.ready;
  return { cluster, worker, peer, hello };
}

const summary = ({ u, answer, error, executed }) => (error ? [u, error.code, executed] : [u, answer]);

test("every call gets one response, whatever its function does", async (t) => {
  const cycle = {};
  cycle.self = cycle;
  const throws = (value) => () => { throw value; };
  const cases = [
    [() => {}, [null]],
    [() => NaN, [1002, undefined]],
    [() => cycle, [1002, undefined]],
    [() => "x".repeat(20_000), [1011, undefined]],
    [() => ({ next() {}, page: 1 }), [{ page: 1 }]],
    [throws(null), [1003, undefined]],
    [throws(Object.create(null)), [1003, undefined]],
    [throws(new MpregError(2001, "bad details", cycle)), [2001, undefined]],
    [throws(Object.assign(new Error("x".repeat(20_000)), { details: "text" })), [1003, undefined]],
    [throws(new Busy()), [1011, "no"]],
  ];
  const functions = Object.fromEntries(cases.map(([run], i) => [`f${i}`, run]));
  const { peer } = await registered(t, functions, undefined, { message_bytes: 10_000 });
  for (const [i, [, want]] of [...cases, [undefined, [1012, "no"]]].entries()) {
    peer.call(`w${i}`, `f${i}`);
    assert.deepEqual(summary(await peer.next()), [`w${i}`, ...want]);
  }
});

test("an exception is logged with its stack, and an application error is not", async (t) => {
  const bug = new TypeError("bug");
  const { cluster, peer } = await registered(t, { expected() { throw new MpregError(2001, "no", { tray: 2 }); }, buggy() { throw bug; } });
  peer.call("w1", "expected");
  assert.deepEqual((await peer.next()).error, { code: 2001, message: "no", details: { tray: 2 } });
  peer.call("w2", "buggy");
  assert.deepEqual((await peer.next()).error, { code: 1003, message: "TypeError: bug" });
  assert.deepEqual(cluster.logged.values, [{ message: 'mpreg: function "buggy" failed:', error: bug }]);
});

test("maxConcurrent counts a function that continues after its cancellation", async (t) => {
  const started = [];
  const { open, opened } = gate();
  const { peer } = await registered(t, { f: { maxConcurrent: 1, async run() { started.push(this.u); await opened; return 1; } } });
  peer.call("w1", "f");
  await peer.sync();
  peer.send({ role: "cancel", u: "w1" });
  peer.call("w2", "f");
  peer.call("w3", "f");
  peer.send({ role: "cancel", u: "w2" });
  assert.deepEqual(summary(await peer.next()), ["w2", 1008, "no"]);
  assert.deepEqual(started, ["w1"]);
  open();
  assert.deepEqual([(await peer.next()).u, summary(await peer.next()), started], ["w1", ["w3", 1], ["w1", "w3"]]);
});

test("a generator respects the window, and a cancellation ends even one that never waits", async (t) => {
  const closed = new Queue();
  const { peer } = await registered(t, { *count() { try { for (let i = 0; ; i++) yield i; } finally { closed.push(this.u); } } });
  peer.call("w1", "count", { stream: true, window: 2 });
  assert.deepEqual([(await peer.next()).item, (await peer.next()).item], [0, 1]);
  peer.send({ role: "ack", u: "w1", n: 1 });
  assert.equal((await peer.next()).item, 2);
  peer.send({ role: "cancel", u: "w1" });
  assert.ok((await peer.next()).error);
  peer.call("w2", "count");
  await peer.sync();
  peer.send({ role: "cancel", u: "w2" });
  assert.deepEqual([await closed.next(), await closed.next()], ["w1", "w2"]);
});

test("a call runs the registration that the node selected", async (t) => {
  const { peer } = await registered(t, { f: [{ run: () => "any" }, { locs: ["a"], run: () => "a" }, { locs: ["a", "b"], run: () => "ab" }] });
  for (const [fields, want] of [[{ offer_locs: ["a"] }, "a"], [{ locs: ["a"], offer_locs: ["a", "b"] }, "ab"], [{ locs: ["b"], offer_locs: [] }, "any"], [{}, "any"]]) {
    peer.call("w", "f", fields);
    assert.equal((await peer.next()).answer, want);
  }
});

test("a function sees its sender", async (t) => {
  const { peer } = await registered(t, { f() { return this.sender ?? "none"; } });
  for (const [fields, want] of [[{ sender: "storefront" }, "storefront"], [{}, "none"]]) {
    peer.call("w", "f", fields);
    assert.equal((await peer.next()).answer, want);
  }
});

test("a failed nested call leaves the connection alone", async (t) => {
  const nodes = await twoNodes(t);
  const { peer } = await registered(t, { outer() { return outcome(this.cluster.call("inner")); } }, nodes);
  for (const details of [{ executed: "maybe", command: "inner" }, { executed: "no" }, { executed: "no" }]) {
    peer.call("w1", "outer");
    const nested = await peer.next();
    assert.equal(nested.on_behalf_of, "w1");
    peer.fail(nested, 1012, details);
    assert.deepEqual((await peer.next()).answer, [1012, details.executed]);
  }
  assert.deepEqual(nodes[1].values, []);
});

test("a worker moves on from a draining node, where its calls and their nested calls finish", async (t) => {
  const nodes = await twoNodes(t);
  const { open, opened } = gate();
  const { peer: old } = await registered(t, { async slow() { await opened; return this.cluster.call("inner"); }, quick: () => "quick" }, nodes);
  old.call("w1", "slow");
  old.send({ role: "draining" });
  const next = await nodes[1].next();
  assert.equal((await next.answer()).server.what, "HELLO");
  next.call("w1", "quick");
  assert.deepEqual(summary(await next.next()), ["w1", "quick"]);
  open();
  assert.equal((await old.answer("nested")).on_behalf_of, "w1");
  assert.deepEqual(summary(await old.next()), ["w1", "nested"]);
  old.call("w2", "quick");
  assert.deepEqual(summary(await old.next()), ["w2", "quick"]);
});

test("a running function can use its worker's own client while the only node drains", async (t) => {
  const [node] = await twoNodes(t); // it accepts no second connection
  const { open, opened } = gate();
  const { cluster, peer } = await registered(t, { f: () => opened.then(() => cluster.call("own")) }, [node]);
  peer.call("w1", "f");
  peer.send({ role: "draining" });
  await peer.sync();
  open();
  assert.equal((await peer.answer("accepted")).on_behalf_of, undefined);
  assert.deepEqual(summary(await peer.next()), ["w1", "accepted"]);
});

test("a worker whose stopping node is its only one keeps serving and calling", async (t) => {
  const dials = new Queue();
  let inUse = false;
  const node = await fakeNode(t, { accept: () => !inUse || void dials.push(true) });
  const { cluster, peer } = await registered(t, { f: () => "served" }, [node]);
  inUse = true;
  peer.send({ role: "stopping", condition: "c" });
  await dials.next();
  const own = cluster.call("own");
  await peer.answer("accepted");
  assert.equal(await own, "accepted");
  peer.call("w1", "f");
  assert.deepEqual(summary(await peer.next()), ["w1", "served"]);
  assert.deepEqual(cluster.logged.values, []);
});

test("a worker unregisters from a link that it has left for another reason", async (t) => {
  const nodes = await twoNodes(t);
  const { cluster, peer: old } = await registered(t, { f() {} }, nodes);
  const call = cluster.call("own");
  old.fail(await old.next(), 1012, { executed: "no" });
  const next = await nodes[1].next();
  await next.answer();
  await next.answer();
  await call;
  assert.equal((await old.answer()).server.what, "GOODBYE");
  await old.closed;
});

test("a lost connection cancels calls, is logged, and is replaced", async (t) => {
  let up = true;
  const node = await fakeNode(t, { accept: () => up });
  const signals = new Queue();
  const { cluster, peer } = await registered(t, { f() { signals.push(this.signal); return once(this.signal, "abort"); } }, [node]);
  peer.call("w1", "f");
  const signal = await signals.next();
  up = false;
  peer.tcp.destroy();
  assert.match((await cluster.logged.next()).message, /was lost; reconnecting/);
  assert.match((await cluster.logged.next()).message, /503; retrying/);
  assert.ok(signal.aborted);
  up = true;
  await (await node.next()).answer();
  assert.equal((await cluster.logged.next()).message, "mpreg: connected and registered");
});

test("a refused worker rejects ready and logs why, after skipping a draining node", async (t) => {
  const nodes = await twoNodes(t);
  const cluster = client(t, nodes.map(({ url }) => url));
  const ready = failure(cluster.offer({ f() {} }).ready);
  await (await nodes[0].next()).answer({ error: { code: 1012, message: "draining" } });
  await (await nodes[1].next()).answer({ error: { code: 1010, message: "not allowed" } });
  assert.equal((await ready).code, 1010);
  assert.equal(cluster.logged.values.at(-1).message, "mpreg: cannot register functions: not allowed");
});

test("stop waits for running calls, declines new ones, and leaves another offer alone", async (t) => {
  const { open, opened } = gate();
  const { cluster, worker, peer } = await registered(t, { slow: () => opened, shared: () => "first" });
  const second = cluster.offer({ shared: { locs: ["x"], run: () => "second" } });
  await peer.answer();
  await second.ready;
  peer.call("w1", "slow");
  await peer.sync();
  let stopped = false;
  const stop = worker.stop().then(() => { stopped = true; });
  const offers = [{ fun: "slow", locs: [] }, { fun: "shared", locs: [] }];
  assert.deepEqual((await peer.answer()).server, { what: "GOODBYE", offers, exiting: true });
  assert.deepEqual((await peer.answer()).server.offers, [{ fun: "shared", locs: ["x"], max_concurrent: 0 }]);
  peer.call("w2", "shared");
  assert.deepEqual(summary(await peer.next()), ["w2", 1012, "no"]);
  assert.equal(stopped, false);
  open("done");
  assert.deepEqual(summary(await peer.next()), ["w1", "done"]);
  await stop;
  peer.call("w3", "shared", { offer_locs: ["x"] });
  assert.deepEqual(summary(await peer.next()), ["w3", "second"]);
});

test("a function in a thread can fail, exit, decline and be canceled", async (t) => {
  const { cluster, peer } = await registered(t, { inThread: { module: new URL("threaded.mjs", import.meta.url), maxConcurrent: 1 } });
  const call = async (what) => {
    peer.call("w", "inThread", { args: [what], shard: "s" });
    return summary(await peer.next()).slice(1);
  };
  assert.deepEqual(await call("throw"), [1003, undefined]);
  assert.match((await cluster.logged.next()).error.stack, /RangeError: out of range\n.*threaded\.mjs/);
  assert.deepEqual(await call("busy"), [1011, "no"]);
  const spinning = call("spin");
  await peer.sync();
  peer.send({ role: "cancel", u: "w" });
  assert.deepEqual(await spinning, [1003, undefined]);
  assert.deepEqual(await call("exit"), [1003, undefined]);
  assert.deepEqual(await call("again"), [["again", "s"]]);
});

test("SIGTERM finishes the running calls and exits, despite a hung canceled call and other timers", async (t) => {
  const node = await fakeNode(t);
  const child = script(t, `
    setInterval(() => {}, 1000);
    new Cluster("${node.url}").offer({ hang: () => new Promise(() => {}), f() { return this.cluster.call("inner"); } });`);
  const peer = await node.next();
  await peer.answer();
  peer.call("w1", "hang");
  peer.call("w2", "f");
  const nested = await peer.next();
  peer.send({ role: "cancel", u: "w1" });
  child.kill("SIGTERM");
  assert.equal((await peer.answer()).server.what, "GOODBYE");
  peer.succeed(nested, "finished");
  assert.deepEqual(summary(await peer.next()), ["w2", "finished"]);
  assert.equal((await child.ended).status, 0);
});

test("a worker names its functions to retire their shards", async (t) => {
  for (const [options, fields] of [[undefined, {}], [{ retire: true }, { offers: [{ fun: "f", locs: ["shard=0"] }] }]]) {
    const { worker, peer } = await registered(t, { f: { locs: ["shard=0"], run() {} } });
    const stop = worker.stop(options);
    assert.deepEqual((await peer.answer()).server, { what: "GOODBYE", ...fields });
    await stop;
  }
});

test("a worker that stops does not repeat the other shards of its function", async (t) => {
  const { cluster, worker, peer } = await registered(t, { f: { locs: ["shard=0"], run() {} } });
  const other = cluster.offer({ f: { locs: ["shard=1"], run: () => "other" } });
  await peer.answer();
  await other.ready;
  const stop = worker.stop();
  assert.equal((await peer.answer()).server.what, "GOODBYE");
  peer.call("w1", "f", { offer_locs: ["shard=1"] });
  assert.deepEqual(summary(await peer.next()), ["w1", "other"]);
  await stop;
});

test("SIGTERM is left to a program that has its own handler", async (t) => {
  const node = await fakeNode(t);
  const child = script(t, `
    const cluster = new Cluster("${node.url}");
    process.once("SIGTERM", async () => { console.log(await cluster.call("last words")); cluster.close(); process.exitCode = 7; });
    cluster.offer({ f() {} });`);
  const peer = await node.next();
  await peer.answer();
  child.kill("SIGTERM");
  assert.equal((await peer.answer("bye")).role, "rpc");
  assert.deepEqual(await child.ended, { status: 7, output: "bye\n" });
});
