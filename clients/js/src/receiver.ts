import { nextTurn, TimeSlice } from "./events.js";
import type { Amount, StreamWindow } from "./window.js";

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

/** Queues the items of a stream for one reader, and returns credit to the sender as they are consumed. */
export class ItemReceiver {
  readonly #window: StreamWindow;
  readonly #grant: (credit: Amount) => unknown;
  readonly #queue = new Fifo<{ value: unknown; size: number }>(); // bounded by the window
  readonly #slice = new TimeSlice();
  #held?: number; // the size of the item that the reader is working on
  #ended = false;
  #wake?: () => void;

  constructor(window: StreamWindow, grant: (credit: Amount) => unknown) {
    this.#window = window;
    this.#grant = grant;
  }

  get empty(): boolean {
    return this.#queue.empty;
  }

  /** Adds an item, unless the sender had no credit for it. */
  push(value: unknown, size: number): boolean {
    if (!this.#window.arrive(size)) return false;
    this.#queue.push({ value, size });
    this.#wake?.();
    return true;
  }

  /** Ends the stream after the queued items. */
  end(): void {
    this.#ended = true;
    this.#wake?.();
  }

  /** Waits for the next item. The previous one then counts as consumed. */
  async take(): Promise<IteratorResult<unknown, void>> {
    const credit = this.#held === undefined ? undefined : this.#window.consume(this.#held);
    if (credit) this.#grant(credit);
    if (!this.empty && this.#slice.usedUp()) await nextTurn();
    while (this.empty && !this.#ended) await new Promise<void>((resolve) => { this.#wake = resolve; });
    const entry = this.#queue.shift();
    this.#held = entry?.size;
    if (!entry) return { done: true, value: undefined };
    this.#window.handOver();
    return { done: false, value: entry.value };
  }
}
