// Streams that end while they are waiting for an item.
import assert from "node:assert/strict";
import { EventEmitter, on } from "node:events";
import { PassThrough, Readable } from "node:stream";
import { test } from "node:test";
import { connected, fakeNode, gate } from "./support.mjs";
import { serving } from "./workers.mjs";

test("closing an idle stream cancels its call", async (t) => {
  const { cluster, peer } = await connected(t, [await fakeNode(t)]);
  const graph = cluster.request();
  graph.add("f");
  const stop = new Error("stop");
  for (const open of [() => cluster.stream("f"), () => graph.stream()]) {
    for (const close of [(items) => items.return(), (items) => assert.rejects(items.throw(stop), stop)]) {
      const items = open();
      const waiting = items.next();
      const { u } = await peer.next();
      await close(items);
      assert.deepEqual([await waiting, await peer.next()], [{ done: true, value: undefined }, { role: "cancel", u }]);
    }
  }
  const reader = ReadableStream.from(cluster.stream("f")).getReader();
  reader.read();
  await peer.next();
  await reader.cancel();
  assert.equal((await peer.next()).role, "cancel");
  const readable = Readable.from(cluster.stream("f")).resume();
  await peer.next();
  readable.destroy();
  assert.equal((await peer.next()).role, "cancel");
});

test("a worker closes an idle iterator or stream, and frees its slot", async (t) => {
  const bus = new EventEmitter();
  const node = new PassThrough();
  const closed = [];
  const neverYields = { [Symbol.asyncIterator]() { return this; }, next: () => new Promise(() => {}) };
  const sources = [
    on(bus, "change"), node, new ReadableStream({ cancel: () => void closed.push("web") }),
    { ...neverYields, return: () => void closed.push("custom") }, neverYields,
  ];
  const { cluster, peer } = await serving(t, { f: { maxConcurrent: 1, run: (i) => sources[i] } });
  for (const i of sources.keys()) {
    peer.call("w", "f", { args: [i], stream: i % 2 === 0 });
    await peer.sync();
    peer.send({ role: "cancel", u: "w" });
    assert.match((await peer.next()).error.message, /aborted/);
  }
  assert.deepEqual([bus.listenerCount("change"), node.destroyed, closed, cluster.logged.values], [0, true, ["web", "custom"], []]);
});

test("a canceled generator keeps its slot until its finally block has run", async (t) => {
  const resumed = gate();
  let cleanedUp = false;
  const { peer } = await serving(t, {
    async *f() {
      try {
        yield await resumed.opened;
      } finally {
        cleanedUp = true;
      }
    },
  });
  peer.call("w", "f", { stream: true });
  await peer.sync();
  peer.send({ role: "cancel", u: "w" });
  await peer.sync();
  await peer.sync();
  assert.deepEqual(peer.values, []);
  resumed.open();
  assert.ok((await peer.next()).error);
  assert.ok(cleanedUp);
});
