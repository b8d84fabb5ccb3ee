import assert from "node:assert/strict";
import dns from "node:dns";
import { once } from "node:events";
import { connect, createServer, getDefaultAutoSelectFamilyAttemptTimeout, setDefaultAutoSelectFamilyAttemptTimeout } from "node:net";
import { test } from "node:test";
import { client, fakeNode, stopClock } from "./support.mjs";

const clients = 30; // choose alike between two nodes once in 500 million runs

/** Starts a node that responds to every call with the result of respond(peer), unless that is undefined. */
async function respondingNode(t, respond, options) {
  const node = await fakeNode(t, options);
  node.push = (peer) => {
    peer.push = (message) => {
      const result = respond(peer);
      if (result === undefined) peer.fail(message, 1012, { executed: "no" });
      else peer.succeed(message, result);
    };
  };
  return node;
}

/**
 * Returns the distinct results of one call by each client. They call in turn: a stall makes a dial try every node, and
 * one node could then win the dials of all clients.
 */
async function results(clusters) {
  const all = [];
  for (const cluster of clusters) all.push(await cluster.with({ idempotent: true }).call("f"));
  return [...new Set(all)].sort();
}

test("clients that share a list of URLs spread out when their node drains", async (t) => {
  stopClock(t);
  let draining = false;
  const nodes = [
    await respondingNode(t, () => (draining ? undefined : "a"), { accept: () => !draining }),
    await respondingNode(t, () => "b", { accept: () => draining }),
    await respondingNode(t, () => "c", { accept: () => draining }),
  ];
  const clusters = Array.from({ length: clients }, () => client(t, nodes.map(({ url }) => url)));
  assert.deepEqual(await Promise.all(clusters.map((cluster) => cluster.with({ wait: true }).call("f"))), Array(clients).fill("a"));
  draining = true;
  assert.deepEqual(await results(clusters), ["b", "c"]);
});

test("clients of a name with several addresses spread out when their node is lost", { skip: process.platform !== "linux" }, async (t) => {
  const addresses = ["127.0.0.2", "127.0.0.3", "127.0.0.4"];
  const attemptTimeout = getDefaultAutoSelectFamilyAttemptTimeout();
  setDefaultAutoSelectFamilyAttemptTimeout(60_000); // a slow machine must not skip an address
  t.after(() => setDefaultAutoSelectFamilyAttemptTimeout(attemptTimeout));
  const lookup = dns.lookup;
  t.mock.method(dns, "lookup", (host, options, callback) => {
    if (host !== "nodes.test") return lookup(host, options, callback);
    process.nextTick(callback, null, addresses.map((address) => ({ address, family: 4 })));
  });

  // Each address forwards to one node, which responds with the address that the connection has used.
  const node = await respondingNode(t, (peer) => peer.tcp.remoteAddress);
  const { port } = node.server.address();
  const sockets = [];
  const forwarders = addresses.map((localAddress) => createServer((socket) => {
    const upstream = connect({ host: "127.0.0.1", port, localAddress });
    sockets.push(socket.on("error", () => {}), upstream.on("error", () => {}));
    socket.pipe(upstream).pipe(socket);
  }).listen(port, localAddress));
  const dropConnections = () => sockets.splice(0).forEach((socket) => socket.destroy());
  t.after(() => {
    dropConnections();
    for (const forwarder of forwarders) forwarder.close();
  });
  await Promise.all(forwarders.map((forwarder) => once(forwarder, "listening")));

  const clusters = Array.from({ length: clients }, () => client(t, `ws://nodes.test:${port}`));
  assert.deepEqual(await results(clusters), addresses.slice(0, 1));
  forwarders[0].close();
  dropConnections();
  assert.deepEqual(await results(clusters), addresses.slice(1));
});
