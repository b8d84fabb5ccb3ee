// Streams that end while they are waiting for an item.
import assert from "node:assert/strict";
import { EventEmitter, on, once } from "node:events";
import http from "node:http";
import http2 from "node:http2";
import net from "node:net";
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

test("a failed upload leaves its sender's connection open for the response", async (t) => {
  const { cluster, peer } = await connected(t, [await fakeNode(t)]);
  const relay = (source) => cluster.call("store", source).catch(() => {});
  const handler = (request, response) => relay(request).then(() => response.writeHead(400).end());
  const senders = new Map([
    [http.createServer(handler), async (port) => {
      const request = http.request({ host: "127.0.0.1", port, method: "POST", agent: new http.Agent({ keepAlive: true }) });
      request.write("start");
      t.after(() => request.destroy());
      const [response] = await once(request, "response");
      await new Promise((sent) => request.end(Buffer.alloc(32 << 20), sent)); // only if the server reads on
      return response.statusCode;
    }],
    [http2.createServer(handler), async (port) => {
      const session = http2.connect(`http://127.0.0.1:${port}`);
      t.after(() => session.destroy());
      const request = session.request({ ":method": "POST" });
      request.write("start");
      return (await once(request, "response"))[0][":status"];
    }],
    [net.createServer((socket) => relay(socket).then(() => socket.end("400", () => socket.destroy()))), async (port) => {
      const socket = net.connect(port, "127.0.0.1");
      t.after(() => socket.destroy());
      return Number(await once(socket, "data"));
    }],
  ]);
  for (const [server, send] of senders) {
    await once(server.listen(0, "127.0.0.1"), "listening");
    t.after(() => void server.close());
    const status = send(server.address().port);
    const { u } = await peer.next();
    peer.send({ role: "rpc-response", u, r: null, error: { code: 1001, message: "no such function", details: { executed: "no" } } });
    assert.equal(await status, 400);
  }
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
