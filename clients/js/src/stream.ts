import { Exchange } from "./exchange.js";
import type { Connection } from "./connection.js";
import type { Settings } from "./exchange.js";
import type { Incoming, WireRequest } from "./protocol.js";

const streamWindow = 64; // the most items that wait for the consumer
const itemsPerAck = 16;

/** Runs a streaming request and yields its items. Leaving the loop cancels the request. */
export async function* streamItems(connection: Connection, request: WireRequest, settings: Settings): AsyncGenerator<unknown, void> {
  const queue: Incoming[] = [];
  let wake = () => {};
  let ended = false;
  const exchange = new Exchange(connection, { ...request, stream: true, window: streamWindow }, settings, (message) => {
    queue.push(message);
    wake();
  });
  const response = exchange.run().finally(() => {
    ended = true;
    wake();
  });
  response.catch(() => {}); // it is awaited after the items, or not at all if the consumer leaves
  try {
    for (let consumed = 1; ; consumed++) {
      while (queue.length === 0 && !ended) await new Promise<void>((resolve) => { wake = resolve; });
      const message = queue.shift();
      if (!message) break;
      settings.signal?.throwIfAborted();
      yield message.item;
      if (consumed % itemsPerAck === 0) connection.acknowledge(message.u, itemsPerAck);
    }
    await response;
  } finally {
    exchange.abort(new Error("the stream was closed"));
  }
}
