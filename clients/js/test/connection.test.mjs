import assert from "node:assert/strict";
import { getEventListeners } from "node:events";
import { test } from "node:test";
import { client, connected, failure, fakeNode, frozenURL, outcome, rejectingURL, script, stopClock, twoNodes } from "./support.mjs";

const draining = { executed: "no" };

test("a request that was written may have run, and is not sent again", async (t) => {
  const [a, b] = await twoNodes(t);
  const { cluster, peer } = await connected(t, [a, b]);
  const call = outcome(cluster.call("charge"));
  await peer.next();
  peer.tcp.resetAndDestroy();
  assert.deepEqual(await call, [1012, "maybe"]);
  const next = cluster.call("next");
  assert.equal((await (await b.next()).answer()).cmds[0].fun, "next");
  await next;
});

test("executed does not decrease when a retry is rejected", async (t) => {
  const [a, b] = await twoNodes(t);
  const { cluster, peer } = await connected(t, [a, b]);
  const call = failure(cluster.with({ idempotent: true }).call("f"));
  await peer.next();
  peer.tcp.destroy();
  const second = await b.next();
  second.fail(await second.next(), 1001, { executed: "no", command: "f" });
  const { code, executed, details } = await call;
  assert.deepEqual([code, executed, details.attempts], [1001, "maybe", 2]);
});

test("requests that a drained node has not responded to go to the next", async (t) => {
  const [a, b] = await twoNodes(t);
  const { cluster, peer } = await connected(t, [a, b]);
  const call = cluster.call("f");
  await peer.next();
  peer.ws.close(1001, "drained");
  await (await b.next()).answer("b");
  assert.equal(await call, "b");
});

test("a draining link finishes its calls while new ones use another, and then closes", async (t) => {
  const [a, b] = await twoNodes(t);
  const { cluster, peer } = await connected(t, [a, b]);
  const slow = cluster.call("slow");
  const slowRequest = await peer.next();
  const rejected = cluster.call("rejected");
  peer.fail(await peer.next(), 1012, draining);
  await (await b.next()).answer("b");
  assert.equal(await rejected, "b");
  peer.send({ role: "move", condition: "c", dials: 1 }); // the node holds the request until it gets an answer
  assert.equal((await peer.next()).role, "moved");
  peer.succeed(slowRequest, "a");
  assert.equal(await slow, "a");
  await peer.closed;
});

test("a call survives a load balancer that picks several stopping nodes", async (t) => {
  const balancer = await fakeNode(t);
  const call = client(t, balancer.url).call("f");
  for (let i = 0; i < 3; i++) {
    const peer = await balancer.next();
    peer.fail(await peer.next(), 1012, draining);
  }
  await (await balancer.next()).answer("ok");
  assert.equal(await call, "ok");
});

test("a call waits for its only node to restart", async (t) => {
  stopClock(t);
  let refusals = 0;
  const node = await fakeNode(t, { accept: () => refusals-- <= 0 });
  const { cluster, peer } = await connected(t, [node]);
  refusals = 2;
  peer.ws.close(1001, "drained");
  const call = cluster.call("f");
  await (await node.next()).answer("back");
  assert.equal(await call, "back");
});

test("an error from elsewhere in the cluster keeps the link and repeats nothing", async (t) => {
  const { cluster, peer } = await connected(t, await twoNodes(t));
  for (const details of [{ executed: "no", command: "g" }, { executed: "no", command: "g", partial: true }, { executed: "yes", command: "g" }]) {
    const request = cluster.request();
    request.add("g", request.add("f"));
    const run = failure(request.run());
    peer.fail(await peer.next(), 1012, details);
    assert.deepEqual((await run).details, details);
  }
  const call = cluster.call("still here");
  assert.equal((await peer.answer()).cmds[0].fun, "still here");
  await call;
});

test("a partly executed graph is not repeated even if its node is draining", async (t) => {
  const [a, b] = await twoNodes(t);
  const { cluster, peer } = await connected(t, [a, b]);
  const request = cluster.request();
  request.add("g", request.add("f"));
  const graph = outcome(request.run());
  const other = cluster.call("other");
  const graphRequest = await peer.next();
  peer.fail(await peer.next(), 1012, draining);
  peer.fail(graphRequest, 1012, { executed: "no", command: "g" }); // the absence of partial is no proof
  assert.deepEqual(await graph, [1012, "no"]);
  assert.equal((await (await b.next()).answer()).cmds[0].fun, "other");
  await other;
});

test("an idempotent graph is repeated for a lost input, but not for a missing provider", async (t) => {
  const { cluster, peer } = await connected(t, [await fakeNode(t)]);
  for (const [more, attempts] of [[{}, {}], [{ partial: true }, {}], [{ partial: true, lost_result: "f" }, { attempts: 3 }]]) {
    const details = { executed: "no", command: "g", ...more };
    peer.push = (request) => peer.fail(request, 1012, details);
    const request = cluster.with({ idempotent: true }).request();
    request.add("g", request.add("f"));
    assert.deepEqual((await failure(request.run())).details, { ...details, ...attempts });
  }
});

test("a graph leaves a draining node, and its error covers both attempts", async (t) => {
  for (const [idempotent, first, command, want] of [
    [false, {}, "f", { executed: "no" }],
    [true, { partial: true }, "g", { executed: "no", partial: true }],
    [true, { partial: true }, "f", { executed: "maybe" }],
  ]) {
    const [a, b] = await twoNodes(t);
    const { cluster, peer } = await connected(t, [a, b]);
    const request = cluster.with({ idempotent }).request();
    request.add("g", request.add("f"));
    const run = failure(request.run());
    peer.fail(await peer.next(), 1012, { executed: "no", command: "g", draining: true, ...first });
    const second = await b.next();
    second.fail(await second.next(), 1012, { executed: "no", command });
    assert.deepEqual((await run).details, { command, attempts: 2, ...want });
  }
});

test("retries of idempotent calls are limited per call and by the budget", async (t) => {
  const { cluster, peer } = await connected(t, [await fakeNode(t)]);
  let received = 0;
  peer.push = (request) => {
    received++;
    peer.fail(request, 1012, { executed: "maybe", command: "f" });
  };
  const call = () => failure(cluster.with({ idempotent: true }).call("f"));
  assert.equal((await call()).details.attempts, 3);
  received = 0;
  const errors = await Promise.all(Array.from({ length: 200 }, call));
  assert.equal(received, 200 + 100);
  assert.equal(errors.at(-1).details.retry_budget, "exhausted");
});

test("idempotent calls leave a crashed node for free, unless it keeps crashing", async (t) => {
  const node = await fakeNode(t);
  const { cluster, peer } = await connected(t, [node]);
  const calls = Array.from({ length: 300 }, () => cluster.with({ idempotent: true }).call("f"));
  const settled = Promise.allSettled(calls);
  const crash = async (victim) => {
    for (let i = 0; i < calls.length; i++) await victim.next();
    victim.tcp.resetAndDestroy();
  };
  await crash(peer);
  await crash(await node.next());
  const third = await node.next();
  for (let i = 0; i < 100; i++) await third.answer();
  const failed = (await settled).filter((call) => call.status === "rejected");
  assert.deepEqual(failed.map((call) => call.reason.details.retry_budget), Array(200).fill("exhausted"));
});

test("a timeout is enforced locally, and says whether the request was written", async (t) => {
  stopClock(t);
  const { cluster, peer } = await connected(t, [await fakeNode(t)]);
  assert.deepEqual(await outcome(cluster.with({ timeout: 300 }).call("f")), [1007, "maybe"]);
  const request = await peer.next();
  assert.equal(request.timeout_ms, 300);
  assert.deepEqual(await peer.next(), { role: "cancel", u: request.u });
  assert.deepEqual(await outcome(cluster.with({ timeout: 0 }).call("f")), [1007, "no"]);
  assert.deepEqual(await outcome(client(t, await frozenURL(t)).with({ timeout: 20 }).call("f")), [1007, "no"]);

  const patient = cluster.with({ timeout: 2 ** 40 }).call("f"); // beyond the range of setTimeout
  const late = await peer.next();
  await outcome(cluster.with({ timeout: 150 }).call("g"));
  peer.succeed(late, "in time");
  assert.equal(await patient, "in time");
});

test("an abort while connecting sends nothing, and a signal keeps no listener", async (t) => {
  const node = await fakeNode(t);
  const cluster = client(t, node.url);
  const controller = new AbortController();
  const aborted = failure(cluster.with({ signal: controller.signal }).call("aborted"));
  controller.abort("why");
  assert.equal(await aborted, "why");
  const { signal } = new AbortController();
  const call = cluster.with({ signal }).call("next");
  assert.equal((await (await node.next()).answer()).cmds[0].fun, "next");
  await call;
  assert.deepEqual(getEventListeners(signal, "abort"), []);
});

test("dialing skips URLs that hang, reject or are invalid", async (t) => {
  const node = await fakeNode(t);
  const urls = `${await frozenURL(t)}, ${await rejectingURL(t)},ws://[bad,${node.url},`;
  const call = client(t, urls, { connectTimeout: 600_000 }).call("f");
  await (await node.next()).answer("ok");
  assert.equal(await call, "ok");
});

test("a connection error gives the reason for each URL, without secrets", async (t) => {
  const frozen = await frozenURL(t);
  assert.equal((await failure(client(t, frozen, { connectTimeout: 50 }).call("f"))).message, `no node answers: ${frozen}: no response after 50 ms`);
  const [a, b] = [await rejectingURL(t), await rejectingURL(t)];
  const error = await failure(client(t, [a, `${b}/?secret`]).call("f"));
  assert.deepEqual([error.code, error.executed], [1012, "no"]);
  assert.match(error.message, new RegExp(`${a}: [^;]*503`));
  assert.match(error.message, new RegExp(`${b}/: [^;]*503`));
  assert.doesNotMatch(error.message, /secret/);
  assert.deepEqual(await outcome(client(t, "not a URL").with({ wait: true }).call("f")), [1004, "no"]);
});

test("a node that does not respond to the token is given up", async (t) => {
  const node = await fakeNode(t);
  assert.deepEqual(await outcome(client(t, node.url, { token: "t", connectTimeout: 200 }).call("f")), [1012, "no"]);
});

test("a silent node loses new calls first, and then its pending ones", async (t) => {
  stopClock(t);
  const [a, b] = await twoNodes(t);
  const { cluster, peer } = await connected(t, [a, b], { keepalive: 600 });
  peer.silent = true;
  assert.deepEqual(await outcome(cluster.call("f")), [1012, "maybe"]);
  const call = cluster.call("f");
  await (await b.next()).answer("b");
  assert.equal(await call, "b");
});

test("keepalive tolerates a slow call, a blocked event loop and a slow download", async (t) => {
  const { cluster, peer } = await connected(t, [await fakeNode(t)], { keepalive: 160 });
  const call = cluster.call("f");
  const { u } = await peer.next();
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 400);
  await outcome(cluster.with({ timeout: 300 }).call("longer than the keepalive"));
  peer.silent = true;
  peer.ws.send(`{"role":"rpc-response","u":"${u}","r":{"f":"`, { fin: false });
  for (let i = 0; i < 80; i++) {
    await new Promise((resolve) => setTimeout(resolve, 5));
    peer.ws.send("x", { fin: false });
  }
  peer.ws.send('"}}');
  assert.equal(await call, "x".repeat(80));
});

test("a long upload gets more time while its node accepts connections", async (t) => {
  stopClock(t);
  const node = await fakeNode(t);
  const { cluster, peer } = await connected(t, [node], { keepalive: 160 });
  await peer.sync(); // receives any probe
  await peer.sync(); // delivers its response, which would otherwise look like the end of the upload
  peer.tcp.pause();
  const call = cluster.call("f", "x".repeat(1 << 20));
  await node.next();
  await node.next();
  peer.tcp.resume();
  await peer.answer("received");
  assert.equal(await call, "received");
});

test("in a browser, a small call on a dead connection gets no more time", async (t) => {
  stopClock(t);
  globalThis.document = {}; // hides the TCP socket of the built-in WebSocket
  t.after(() => delete globalThis.document);
  const node = await fakeNode(t);
  const { cluster, peer } = await connected(t, [node], { keepalive: 160 });
  peer.send({ role: "progress", bytes: 0 });
  peer.tcp.pause();
  assert.deepEqual(await outcome(cluster.call("f")), [1012, "maybe"]);
  assert.deepEqual(node.values, []); // each extension begins with another connection
});

test("with progress messages, only an announced download gets more time", async (t) => {
  stopClock(t);
  const node = await fakeNode(t);
  const { cluster, peer } = await connected(t, [node], { keepalive: 160 });
  const download = cluster.call("f");
  const request = await peer.next();
  const upload = outcome(cluster.call("f", "x".repeat(1 << 20)));
  await peer.next();
  peer.silent = true;
  peer.send({ role: "progress", bytes: 1 << 20 });
  await (await node.next()).closed; // each extension begins with another connection
  peer.succeed(request, "large");
  assert.equal(await download, "large");
  assert.deepEqual([await upload, node.values], [[1012, "maybe"], []]);
});

test("failing callbacks and unknown messages do not affect the call", async (t) => {
  const { cluster, peer } = await connected(t, [await fakeNode(t)]);
  const call = cluster.with({ onEvent() { throw new Error("sync"); }, async onLeftOut() { throw new Error("async"); } }).call("f");
  const request = await peer.next();
  peer.send({ role: "rpc-event", u: request.u });
  peer.send({ role: "from the future", u: request.u });
  peer.succeed(request, 1, { left_out: [] });
  assert.equal(await call, 1);
  assert.deepEqual([(await cluster.logged.next()).error.message, (await cluster.logged.next()).error.message], ["sync", "async"]);
});

test("a malformed message fails the pending calls", async (t) => {
  const { cluster, peer } = await connected(t, [await fakeNode(t)]);
  const call = outcome(cluster.call("f"));
  peer.send("null");
  assert.deepEqual(await call, [1012, "maybe"]);
});

test("a stream is acknowledged, canceled when left, and not retried after an item", async (t) => {
  const { cluster, peer } = await connected(t, await twoNodes(t));
  const stream = cluster.stream("count");
  const first = stream.next();
  const { u, window } = await peer.next();
  const items = Array.from({ length: window }, (_, n) => JSON.stringify({ role: "rpc-item", u, n, item: n }));
  for (const item of items) peer.send(item);
  await peer.sync(); // a reader that ran out of items could let the window grow
  assert.equal((await first).value, 0);
  for await (const item of stream) if (item === 20) break;
  assert.deepEqual([await peer.next(), await peer.next()], [{ role: "ack", u, n: 16, bytes: items.slice(0, 16).join("").length }, { role: "cancel", u }]);

  const broken = cluster.with({ idempotent: true }).stream("count");
  const item = broken.next();
  peer.send({ role: "rpc-item", u: (await peer.next()).u, n: 0, item: "once" });
  assert.equal((await item).value, "once");
  peer.tcp.destroy();
  assert.deepEqual(await outcome(broken.next()), [1012, "maybe"]);
});

test("close fails pending and waiting calls", async (t) => {
  const { cluster } = await connected(t, [await fakeNode(t)]);
  const connecting = client(t, await frozenURL(t));
  const calls = [cluster.call("f"), connecting.with({ wait: true }).call("f")].map(outcome);
  cluster.close();
  connecting.close();
  assert.deepEqual(await Promise.all([...calls, outcome(cluster.call("f"))]), [[1012, "maybe"], [1012, "no"], [1012, "no"]]);
});

test("nothing keeps the process running after close", async (t) => {
  const node = await fakeNode(t);
  const { ended } = script(t, `
    const forever = { connectTimeout: 3_600_000, log() {} };
    const frozen = new Cluster("${node.url}", { ...forever, token: () => ({ token: "t", expires: Date.now() + 3_600_000 }) });
    const others = ["${await frozenURL(t)}", "${await rejectingURL(t)}"].map((url) => new Cluster(url, forever));
    for (const cluster of others) cluster.offer({ f() {} });
    const clusters = [frozen, ...others];
    const calls = clusters.map((cluster) => cluster.with({ wait: true, timeout: 3_600_000 }).call("f").catch((e) => e.code));
    await frozen.call("freeze");
    for (const cluster of clusters) cluster.close();
    console.log(...await Promise.all(calls));`);
  const peer = await node.next();
  await peer.answer();
  await peer.next();
  const freeze = await peer.next();
  peer.tcp.pause();
  peer.succeed(freeze);
  assert.deepEqual(await ended, { status: 0, output: "1012 1012 1012\n" });
});
