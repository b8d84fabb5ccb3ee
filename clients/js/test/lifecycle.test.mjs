import assert from "node:assert/strict";
import { test } from "node:test";
import { Cluster } from "../mpreg.mjs";
import { client, connected, failure, fakeNode, Queue, script, stopClock } from "./support.mjs";
import { serving } from "./workers.mjs";

/** Makes the clock jump, as it does while the event loop is blocked. */
function stall(t) {
  const { now } = Date;
  t.mock.method(Date, "now", () => now() + 40_000);
}

for (const keepalive of [undefined, 0]) {
  test(`after a stall, a call avoids a dropped connection (keepalive: ${keepalive})`, async (t) => {
    const node = await fakeNode(t);
    const { cluster, peer } = await connected(t, [node], { keepalive });
    peer.tcp.destroy();
    stall(t);
    const [result] = await Promise.all([cluster.call("f"), node.next().then((next) => next.answer("again"))]);
    assert.equal(result, "again");
  });
}

test("after a stall, calls wait for a probe, and can be canceled meanwhile", async (t) => {
  const { cluster, peer } = await connected(t, [await fakeNode(t)], { keepalive: 0 });
  const received = new Queue();
  peer.ws.on("message", (data) => received.push(JSON.parse(data)));
  peer.silent = true;
  stall(t);
  const call = cluster.call("f");
  const expired = await failure(cluster.with({ timeout: 1 }).call("g"));
  assert.deepEqual([expired.code, expired.executed], [1007, "no"]);
  const probe = await received.next();
  await peer.sync();
  assert.deepEqual([probe.server.what, peer.values], ["STATUS", []]);
  peer.silent = false;
  peer.confirm(probe);
  await peer.answer(1);
  assert.equal(await call, 1);
});

/** Returns a client whose keepalive has become idle, and its timer, which fires only when the test calls it. */
async function idle(t) {
  stopClock(t);
  const timer = {};
  const { setTimeout } = globalThis;
  t.mock.method(globalThis, "setTimeout", (fire, delay, ...rest) => {
    if (delay !== 750 && delay !== 5250) return setTimeout(fire, delay, ...rest);
    Object.assign(timer, { fire, delay });
    return undefined;
  });
  const { cluster, peer } = await connected(t, [await fakeNode(t)]);
  const roles = new Queue();
  peer.ws.on("message", (data) => roles.push(JSON.parse(data).role));
  timer.fire();
  assert.equal(timer.delay, 5250);
  return { cluster, peer, roles, timer };
}

test("the keepalive ticks fast only while a response is due", async (t) => {
  const { cluster, peer, timer } = await idle(t);
  const call = cluster.call("f");
  assert.equal(timer.delay, 750);
  timer.fire();
  assert.equal(timer.delay, 750);
  await peer.answer();
  await call;
  timer.fire();
  assert.equal(timer.delay, 5250);
});

test("an idle link probes a silent node, and then drops it", async (t) => {
  const { peer, roles, timer } = await idle(t);
  peer.silent = true;
  for (let i = 0; i < 3; i++) timer.fire();
  assert.deepEqual([await roles.next(), timer.delay], ["server", 750]);
  for (let i = 0; i < 34; i++) timer.fire();
  await peer.closed;
});

for (const [name, elapsed, busy, first] of [["a pause", 5000, 0, "rpc"], ["a short stall", 2000, 2000, "server"], ["a suspension", 6000, 0, "server"]]) {
  test(`after ${name}, the first message on an idle link has the role ${first}`, async (t) => {
    let active = 0;
    t.mock.method(performance, "eventLoopUtilization", () => ({ active }));
    const { cluster, peer, roles } = await idle(t);
    const later = Date.now() + elapsed;
    Date.now.mock.mockImplementation(() => later);
    active += busy;
    await Promise.all([cluster.call("f"), peer.answer()]);
    assert.equal(await roles.next(), first);
  });
}

test("the option idempotent may be a number", async (t) => {
  const node = await fakeNode(t);
  const { cluster, peer } = await connected(t, [node]);
  const call = cluster.with({ idempotent: 1 }).call("f");
  await peer.next();
  peer.tcp.destroy();
  await (await node.next()).answer("again");
  assert.equal(await call, "again");
});

test("stop does not unregister a function that another offer has replaced", async (t) => {
  const { cluster, worker, peer, call } = await serving(t, { f: { locs: ["a", "b"], run: () => "old" } });
  const replacement = cluster.offer({ f: { locs: ["b", "a"], run: () => "new" } });
  await peer.answer();
  await replacement.ready;
  const stopped = worker.stop();
  assert.equal((await peer.answer()).server.what, "HELLO");
  await stopped;
  assert.deepEqual(peer.values, []);
  assert.equal((await call("f")).answer, "new");
});

for (const [whose, handler] of [
  ["the default", ""],
  ["the program's", 'process.on("SIGTERM", async () => { await worker.stop(); cluster.close(); setImmediate(() => process.exit(0)); });'],
]) {
  test(`${whose} SIGTERM handler ends a worker that has not registered with status 0`, async (t) => {
    const node = await fakeNode(t);
    const child = script(t, `const cluster = new Cluster("${node.url}"), worker = cluster.offer({ f() {} }); ${handler} await worker.ready;`);
    const peer = await node.next();
    await peer.next();
    child.kill("SIGTERM");
    assert.equal((await peer.answer()).server.what, "GOODBYE");
    assert.equal((await child.ended).status, 0);
  });
}

test("SIGTERM waits for the calls of every copy of the module", async (t) => {
  const [idle, busy] = [await fakeNode(t), await fakeNode(t)];
  const child = script(t, `
    const copy = await import(${JSON.stringify(new URL("../mpreg.mjs?copy", import.meta.url))});
    new Cluster("${idle.url}").offer({ f() {} });
    new copy.Cluster("${busy.url}").offer({ g() { return this.cluster.call("inner"); } });
    console.log(process.listenerCount("SIGTERM"));`);
  const peers = [await idle.next(), await busy.next()];
  for (const peer of peers) await peer.answer();
  peers[1].call("w", "g");
  const nested = await peers[1].next();
  child.kill("SIGTERM");
  for (const peer of peers) await peer.answer();
  await peers[0].sync();
  peers[1].succeed(nested, 7);
  assert.equal((await peers[1].next()).answer, 7);
  assert.deepEqual(await child.ended, { status: 0, output: "1\n" });
});

test("a supervised worker exits when its input closes, despite a timer", async (t) => {
  const node = await fakeNode(t);
  const child = script(t, `setInterval(() => {}, 1000); new Cluster("${node.url}").offer({ f() {} });`, { env: { MPREG_SUPERVISED: "1" } });
  const peer = await node.next();
  await peer.answer();
  child.stdin.end();
  assert.equal((await peer.answer()).server.what, "GOODBYE");
  assert.equal((await child.ended).status, 0);
});

test("a supervised worker indents all of an exception, so that its node logs one record", async (t) => {
  const node = await fakeNode(t);
  const program = `console.error = console.log; new Cluster("${node.url}").offer({ f() { throw new TypeError("two\\nlines"); } });`;
  const child = script(t, program, { env: { MPREG_SUPERVISED: "1" } });
  const peer = await node.next();
  await peer.answer();
  peer.call("w", "f");
  await peer.next();
  child.stdin.end();
  await peer.answer();
  assert.match((await child.ended).output, /^mpreg: function "f" failed: TypeError: two\n {2}lines\n( +at .*\n)+$/);
});

test("TLS mistakes are explained", async (t) => {
  assert.throws(() => new Cluster([], { tls: { ca: "ca.pem" } }), /"ca" must be PEM text, not a file name/);
  const node = await fakeNode(t, { accept: () => false, status: 401 });
  assert.match((await failure(client(t, node.url).call("f"))).message, /401; if the node requires a client certificate/);
});
