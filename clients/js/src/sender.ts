import { Deferred, nextTurn, onAbort, TimeSlice } from "./events.js";
import { payloadSize } from "./messages.js";
import type { Link } from "./link.js";
import type { Encoded } from "./messages.js";
import type { Amount } from "./window.js";

// A generator may block the event loop after any item, which would hold back a deferred write. So its items share
// writes only after this many have followed each other within the gap, in milliseconds.
const burstItems = 8;
const burstGap = 1;

/** The sender's side of a stream's flow control. It holds at most the one item that is being sent. */
export class ItemSender {
  readonly #link: Link;
  readonly #canceled: AbortSignal;
  readonly #credit: Amount; // bytes is negative after an item that cost more than was left
  readonly #overhead: number;
  readonly #slice = new TimeSlice();
  #burst = 0;
  #lastWrite = -Infinity;
  #wake?: () => void;

  /** An item costs its size plus the overhead, in bytes. */
  constructor(link: Link, credit: Amount, canceled: AbortSignal, overhead = 0) {
    this.#link = link;
    this.#canceled = canceled;
    this.#credit = credit;
    this.#overhead = overhead;
    onAbort(canceled, () => this.#wake?.());
  }

  grant({ items, bytes }: Amount): void {
    this.#credit.items += items;
    this.#credit.bytes += bytes;
    if (this.#hasCredit) this.#wake?.();
  }

  /** Writes an item when there is credit and its turn has come. It throws if the call is canceled first. */
  async send(data: Encoded): Promise<void> {
    if (!this.#hasCredit && !this.#canceled.aborted) await this.#waitForCredit();
    this.#canceled.throwIfAborted();
    if (this.#link.congested) await this.#writeInTurn(data);
    else this.#write(data);
    if (this.#slice.usedUp()) await nextTurn();
    this.#canceled.throwIfAborted();
  }

  get #hasCredit(): boolean {
    return this.#credit.items > 0 && this.#credit.bytes > 0;
  }

  #waitForCredit(): Promise<void> {
    const woken = new Deferred();
    this.#wake = woken.resolve;
    return woken.promise;
  }

  async #writeInTurn(data: Encoded): Promise<void> {
    const done = new Deferred();
    const withdraw = this.#link.inTurn(() => {
      this.#write(data);
      done.resolve();
    });
    const unsubscribe = onAbort(this.#canceled, () => {
      withdraw();
      done.resolve();
    });
    await done.promise;
    unsubscribe();
  }

  #write(data: Encoded): void {
    const now = performance.now();
    this.#burst = now - this.#lastWrite < burstGap ? this.#burst + 1 : 0;
    this.#lastWrite = now;
    this.#credit.items--;
    this.#credit.bytes -= payloadSize(data) + this.#overhead;
    this.#link.send(data, this.#burst >= burstItems);
  }
}
