// A worker on a scripted node.
import { client, fakeNode } from "./support.mjs";

/** Registers functions. call sends a call, and returns the first message of its response. */
export async function serving(t, functions) {
  const node = await fakeNode(t);
  const cluster = client(t, node.url);
  const worker = cluster.offer(functions);
  const peer = await node.next();
  await peer.answer();
  await worker.ready;
  const call = (name, fields) => {
    peer.call("w", name, fields);
    return peer.next();
  };
  return { node, cluster, worker, peer, call };
}
