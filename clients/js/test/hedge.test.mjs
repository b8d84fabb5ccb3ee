// An idempotent request on a silent link is sent again. After a recovery, only the attempts that may help continue.
import assert from "node:assert/strict";
import { once } from "node:events";
import { describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { connected, fakeNode, outcome, twoNodes } from "./support.mjs";

/** Makes the keepalive tick every 25 ms instead of every 750. It measures silence in ticks, so only the wait changes. */
function hastenKeepalive(t) {
  const start = setTimeout;
  t.mock.method(globalThis, "setTimeout", (callback, delay, ...rest) => start(callback, delay === 750 ? 25 : delay, ...rest));
}

/** Returns a client whose first node has gone silent. */
async function silenced(t) {
  hastenKeepalive(t);
  const [a, b] = await twoNodes(t);
  const { cluster, peer } = await connected(t, [a, b]);
  peer.silent = true;
  return { cluster, first: peer, b };
}

/**
 * Returns a call that two nodes have received, with their ends of the links and the requests. grace replaces the 500 ms
 * for which a hedge outlasts a recovery, and age is the age of the call when it is hedged.
 */
async function hedged(t, { grace = 1, age = 60_000 } = {}) {
  const { cluster, first, b } = await silenced(t);
  const repeat = setInterval;
  t.mock.method(globalThis, "setInterval", (callback, delay) => repeat(callback, delay === 500 ? grace : delay));
  let now = Math.ceil(performance.now());
  t.mock.method(performance, "now", () => now);
  const call = cluster.with({ idempotent: true }).call("f");
  setImmediate(() => (now += age));
  const request = await first.next();
  const second = await b.next();
  return { call, first, request, second, hedge: await second.next(), pass: (ms) => (now += ms) };
}

/** Returns a call whose recovered node has rejected it, with the peer and the request of its third attempt. */
async function restarted(t) {
  const { call, first, request, second } = await hedged(t);
  recover(first);
  assert.equal((await second.next()).role, "cancel");
  first.fail(request, 1001, { executed: "no", command: "f" });
  return { call, second, again: await second.next() };
}

/** Responds to the pending probe, and to all later ones. */
function recover(peer) {
  peer.silent = false;
  peer.confirm({ u: "status" });
}

/** Sends the beginning of a response slowly by the client's clock, until the returned function is called. */
function trickle(peer, pass) {
  peer.ws.send('{"role":"rpc-response",', { fin: false });
  const timer = setInterval(() => {
    pass(400);
    peer.ws.send(" ".repeat(200), { fin: false });
  }, 5);
  return () => clearInterval(timer);
}

const scenarios = {
  async "the second node responds"(t) {
    const { call, first, second, hedge } = await hedged(t);
    second.succeed(hedge, "second");
    assert.equal(await call, "second");
    assert.equal((await first.next()).role, "cancel");
  },

  async "the paused node responds"(t) {
    const { call, first, request, second } = await hedged(t);
    first.succeed(request, "first");
    assert.equal(await call, "first");
    assert.equal((await second.next()).role, "cancel");
  },

  async "the paused node is the only provider"(t) {
    const { call, first, request, second, hedge } = await hedged(t);
    second.fail(hedge, 1012, { executed: "no", command: "f" });
    await second.sync();
    first.succeed(request, "first");
    assert.equal(await call, "first");
  },

  async "the function fails in the second attempt"(t) {
    const { call, first, request, second, hedge } = await hedged(t);
    second.fail(hedge, 1003, { executed: "yes", command: "f" });
    await second.sync();
    first.succeed(request, "first");
    assert.equal(await call, "first");
  },

  async "the function fails in the first attempt"(t) {
    const { call, first, request, second, hedge } = await hedged(t);
    first.fail(request, 1003, { executed: "yes", command: "f" });
    await sleep(100);
    second.succeed(hedge, "second");
    assert.equal(await call, "second");
  },

  async "the function fails on resuming"(t) {
    const { call, first, request, second, hedge } = await hedged(t, { grace: 2 ** 30 });
    first.silent = false;
    await first.sync();
    first.fail(request, 1003, { executed: "yes", command: "f" });
    await second.sync();
    second.succeed(hedge, "second");
    assert.equal(await call, "second");
  },

  async "the function fails after the recovery"(t) {
    const { call, first, request, second } = await hedged(t);
    recover(first);
    assert.equal((await second.next()).role, "cancel");
    first.fail(request, 1003, { executed: "yes", command: "f" });
    assert.deepEqual(await outcome(call), [1003, "yes"]);
  },

  async "the hedge of a call that was sent into the silence continues"(t) {
    const { call, first, second, hedge } = await hedged(t, { age: 6000 });
    first.succeed({ u: "of an earlier call", cmds: hedge.cmds }, "late");
    await sleep(500); // the link goes silent again, which must not start a third attempt
    await second.sync();
    second.succeed(hedge, "second");
    assert.deepEqual([await call, second.values], ["second", []]);
  },

  async "a failed hedge is not repeated"(t) {
    const { call, first, request, second, hedge } = await hedged(t, { age: 6000 });
    second.fail(hedge, 1003, { executed: "yes", command: "f" });
    await second.sync();
    first.succeed({ ...request, u: "of an earlier call" }, "late");
    await sleep(500); // the link goes silent again
    first.fail(request, 1003, { executed: "yes", command: "f" });
    assert.deepEqual([await outcome(call), second.values], [[1003, "yes"], []]);
  },

  async "a hedge that has overtaken a paused attempt continues"(t) {
    const { call, first, second, hedge, pass } = await hedged(t, { age: 9000 });
    pass(4000);
    recover(first);
    await sleep(50);
    second.succeed(hedge, "second");
    assert.deepEqual([await call, second.values], ["second", []]);
  },

  async "a slow transfer does not end a hedge"(t) {
    const { call, first, second, hedge, pass } = await hedged(t, { age: 6000, grace: 20 });
    const stop = trickle(first, pass);
    await sleep(100);
    stop();
    second.succeed(hedge, "second");
    assert.deepEqual([await call, second.values], ["second", []]);
  },

  async "a hedge whose response has begun continues, although it is behind"(t) {
    const { call, first, second, hedge } = await hedged(t, { grace: 50 });
    second.silent = true; // or a response to a probe would become part of this message
    second.ws.send(`{"role":"rpc-response",${" ".repeat(64 << 10)}`, { fin: false });
    recover(first);
    await sleep(150);
    second.ws.send(`"u":"${hedge.u}","r":{"f":"second"}}`);
    assert.deepEqual([await call, second.values], ["second", []]);
  },

  async "a late response without a round trip does not end a hedge"(t) {
    const { call, first, second, hedge } = await hedged(t);
    first.succeed({ ...hedge, u: "of an earlier call" }, "late");
    await sleep(50);
    second.succeed(hedge, "second");
    assert.deepEqual([await call, second.values], ["second", []]);
  },

  async "a call is hedged again if the recovery does not last"(t) {
    const { call, first, second } = await hedged(t);
    first.confirm({ u: "status" });
    assert.equal((await second.next()).role, "cancel");
    second.succeed(await second.next(), "second");
    assert.equal(await call, "second");
  },

  async "a canceled hedge restarts if the recovered node cannot serve"(t) {
    const { call, second, again } = await restarted(t);
    second.succeed(again, "second");
    assert.equal(await call, "second");
  },

  async "an error says that the canceled hedge may have run"(t) {
    const { call, second, again } = await restarted(t);
    second.fail(again, 1001, { executed: "no", command: "f" });
    assert.deepEqual(await outcome(call), [1001, "maybe"]);
  },

  async "an error does not wait for the next link"(t) {
    hastenKeepalive(t);
    const node = await fakeNode(t);
    const { cluster, peer } = await connected(t, [node], { connectTimeout: 2 ** 30 });
    peer.silent = true;
    const dialed = once(node.server.removeAllListeners("upgrade"), "upgrade");
    const call = cluster.with({ idempotent: true }).call("f");
    const request = await peer.next();
    await dialed;
    peer.fail(request, 1001, { executed: "no", command: "f" });
    assert.deepEqual(await outcome(call), [1001, "no"]);
  },

  async "a close frame is no recovery"(t) {
    const { call, first, second, hedge } = await hedged(t);
    first.ws.close(1001, "");
    await first.closed;
    await second.sync();
    second.succeed(hedge, "second");
    assert.equal(await call, "second");
  },

  async "silences cost no retries"(t) {
    hastenKeepalive(t);
    const node = await fakeNode(t);
    let { cluster, peer } = await connected(t, [node]);
    cluster = cluster.with({ idempotent: true });
    const take = (from, count) => Promise.all(Array.from({ length: count }, () => from.next()));
    for (const hedges of [110, 110]) {
      peer.silent = true;
      const calls = Promise.all(Array.from({ length: 110 }, () => cluster.call("f")));
      const requests = await take(peer, 110);
      const next = await node.next();
      await take(next, hedges);
      for (const request of requests) peer.succeed(request, "first");
      await calls;
      assert.deepEqual((await take(next, hedges)).map(({ role }) => role), Array(hedges).fill("cancel"));
      peer = next;
    }

    // The silences do not make the first crash a repeated one.
    const call = cluster.call("f");
    await peer.next();
    peer.tcp.resetAndDestroy();
    await (await node.next()).answer("moved");
    assert.equal(await call, "moved");
  },

  async "the hedge outlives the first link"(t) {
    const { call, first, second, hedge } = await hedged(t);
    first.tcp.resetAndDestroy();
    await second.sync();
    await second.sync();
    second.succeed(hedge, "second");
    assert.equal(await call, "second");
  },

  async "an error says that the hedge may have run"(t) {
    const { call, first, request, second, hedge } = await hedged(t);
    second.fail(hedge, 1012, { executed: "maybe", command: "f" });
    first.fail(request, 1001, { executed: "no", command: "f" });
    assert.deepEqual(await outcome(call), [1001, "maybe"]);
  },

  async "a call with events only waits"(t) {
    const { cluster, first, b } = await silenced(t);
    const idempotent = cluster.with({ idempotent: true });
    const watched = idempotent.with({ onEvent() {} }).call("watched");
    const request = await first.next();
    const call = idempotent.call("f");
    const second = await b.next();
    assert.equal((await second.answer(1)).cmds[0].fun, "f");
    first.succeed(request, "once");
    assert.deepEqual([await call, await watched, second.values], [1, "once", []]);
  },

  async "other calls only wait"(t) {
    const { cluster, first, b } = await silenced(t);
    const charge = cluster.call("charge");
    const request = await first.next();
    const call = cluster.with({ idempotent: true }).call("f");
    const second = await b.next();
    assert.equal((await second.answer(1)).cmds[0].fun, "f");
    first.succeed(request, "once");
    assert.deepEqual([await call, await charge, second.values], [1, "once", []]);
  },
};

describe("a silent node", () => {
  for (const [name, scenario] of Object.entries(scenarios)) test(name, scenario);
});
