import { codes, MpregError } from "./errors.js";
import { nextTurn, TimeSlice } from "./events.js";
import { Exchange } from "./exchange.js";
import { initialWindow, StreamWindow } from "./window.js";
import type { Connection } from "./connection.js";
import type { Settings } from "./exchange.js";
import type { Incoming, WireRequest } from "./protocol.js";

/** A queue with constant time per value, which the shift of a long array does not have. */
class Fifo<T> {
  #front: T[] = []; // in reverse order
  #back: T[] = [];

  get empty(): boolean {
    return this.#front.length === 0 && this.#back.length === 0;
  }

  push(value: T): void {
    this.#back.push(value);
  }

  shift(): T | undefined {
    if (this.#front.length === 0) {
      this.#front = this.#back.reverse();
      this.#back = [];
    }
    return this.#front.pop();
  }
}

/** Runs a streaming request and yields its items. Leaving the loop cancels the request. */
export async function* streamItems(connection: Connection, request: WireRequest, settings: Settings): AsyncGenerator<unknown, void> {
  const window = new StreamWindow();
  const queue = new Fifo<{ message: Incoming; size: number }>(); // bounded by the window
  const slice = new TimeSlice();
  let wake = () => {};
  let ended = false;
  const streaming = { ...request, stream: true, window: initialWindow.items, window_bytes: initialWindow.bytes };
  const exchange = new Exchange(connection, streaming, settings, (message, size) => {
    if (message.window_bytes) window.adaptive = true;
    if (!window.arrive(size)) throw new MpregError(codes.internal, "the node exceeded the stream's window", { executed: "yes" });
    queue.push({ message, size });
    wake();
  });
  const response = exchange.run().finally(() => {
    ended = true;
    wake();
  });
  response.catch(() => {}); // it is awaited after the items, or not at all if the consumer leaves
  try {
    for (;;) {
      while (queue.empty && !ended) await new Promise<void>((resolve) => { wake = resolve; });
      const entry = queue.shift();
      if (!entry) break;
      const { message, size } = entry;
      settings.signal?.throwIfAborted();
      window.handOver();
      yield message.item;
      const grant = window.consume(size);
      if (grant) connection.acknowledge(message.u, grant.items, grant.bytes);
      if (!queue.empty && slice.usedUp()) await nextTurn();
    }
    await response;
  } finally {
    exchange.abort(new Error("the stream was closed"));
  }
}
