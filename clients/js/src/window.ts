// The receiver's side of a stream's flow control. It follows the policy of the nodes, in internal/flow.

/** A number of items and their total size. A sender may send an item while it has credit of both kinds left. */
export interface Amount {
  items: number;
  bytes: number;
}

export const initialWindow: Amount = { items: 64, bytes: 1 << 20 };
const maxWindow: Amount = { items: 128 << 10, bytes: 16 << 20 };

const refillsPerWindow = 4;
const maxGrowth = 8; // per refill
const minRoundTrip = 2; // ms; it also stands for the scheduling delays of a busy machine
const maxRoundTrip = 1000;

/** One part of a window: its items or its bytes. The totals count from the start of the stream. */
class Account {
  granted: number;
  arrived = 0;
  consumed = 0;
  readonly #initial: number;
  readonly #limit: number;
  #size: number;
  #refilled = 0; // consumed, at the last refill

  constructor(part: keyof Amount) {
    this.#initial = initialWindow[part];
    this.#limit = maxWindow[part];
    this.#size = this.#initial;
    this.granted = this.#initial;
  }

  get due(): boolean {
    return (this.consumed - this.#refilled) * refillsPerWindow >= this.#size;
  }

  /** Adapts to the round trips that consumption has taken since the last refill. Reports whether it shrank. */
  resize(roundTrips: number): boolean {
    const size = this.#size;
    const lasts = (roundTrips * size) / Math.max(this.consumed - this.#refilled, 1);
    if (lasts < 2 && this.due) this.#size = Math.min(Math.floor(size * Math.min(4 / lasts, maxGrowth)), this.#limit);
    else if (lasts > 16) this.#size = Math.max(Math.floor(size / 2), this.#initial);
    return this.#size < size;
  }

  /** Returns the credit that fills the window. After the window has shrunk, there may be none. */
  refill(): number {
    const grant = Math.max(this.consumed + this.#size - this.granted, 0);
    this.granted += grant;
    this.#refilled = this.consumed;
    return grant;
  }
}

/**
 * Measures the time from a grant to the first item that depends on it. That is a round trip if the sender was
 * waiting for the grant, and longer otherwise, so the shortest measurement counts.
 */
class RoundTrip {
  readonly #openedAt = performance.now();
  #firstItem?: number; // the time until it arrived
  #shortest = 0;
  #latest = 0;
  #running?: { grantedAt: number; earlier: Amount };

  get estimate(): number {
    return Math.max(this.#shortest, minRoundTrip);
  }

  /** Starts a measurement unless one is running. earlier is all credit before the grant. */
  begin(earlier: Amount): void {
    this.#running ??= { grantedAt: performance.now(), earlier };
  }

  /** Notes an item that follows so many items and bytes. */
  arrive(items: number, bytes: number): void {
    this.#firstItem ??= performance.now() - this.#openedAt;
    if (!this.#running) return;
    const { grantedAt, earlier } = this.#running;
    if (items < earlier.items && bytes < earlier.bytes) return;
    this.#latest = Math.min(Math.max(performance.now() - grantedAt, minRoundTrip), maxRoundTrip);
    // A reader that blocks the event loop delays every measurement, but not the first item.
    this.#shortest = Math.min(this.#shortest || Math.max(this.#firstItem, minRoundTrip), this.#latest);
    this.#running = undefined;
  }

  /** Moves towards the latest measurement, or a path whose delay has risen would look like a slow producer. */
  doubt(): void {
    this.#shortest = Math.min(2 * this.#shortest, this.#latest);
  }
}

/**
 * Sizes a stream's credit to the bandwidth-delay product.
 *
 * It is refilled whenever a quarter has been consumed, and the time that this took shows how long all of it lasts.
 * If that is less than two round trips, the reader would wait for its own credit, so the window grows to last four.
 * If it is more than sixteen, the window halves. A slow reader, producer or network never makes it grow.
 */
export class StreamWindow {
  /** Set before the first item. An older node gets a fixed window, and counts no bytes. */
  adaptive = false;
  readonly #items = new Account("items");
  readonly #bytes = new Account("bytes");
  readonly #roundTrip = new RoundTrip();
  #began?: number; // when the reader got the first item after the last refill

  /** Counts an item of size bytes, and reports whether the sender had credit for it. */
  arrive(size: number): boolean {
    if (this.#items.arrived >= this.#items.granted || this.#bytes.arrived >= this.#bytes.granted) return false;
    this.#roundTrip.arrive(this.#items.arrived, this.#bytes.arrived);
    this.#items.arrived++;
    if (this.adaptive) this.#bytes.arrived += size;
    return true;
  }

  /** Notes that the reader gets an item. */
  handOver(): void {
    this.#began ??= performance.now();
  }

  /** Counts an item that the reader is done with, and returns any credit that must be sent. */
  consume(size: number): Amount | undefined {
    this.#items.consumed++;
    if (this.adaptive) this.#bytes.consumed += size;
    if (!this.#items.due && !this.#bytes.due) return undefined;
    if (this.adaptive && this.#began !== undefined) this.#resize(performance.now() - this.#began);
    this.#began = undefined;
    const earlier = { items: this.#items.granted, bytes: this.#bytes.granted };
    const grant = { items: this.#items.refill(), bytes: this.#bytes.refill() };
    if (grant.items === 0 && grant.bytes === 0) return undefined;
    this.#roundTrip.begin(earlier);
    return grant;
  }

  #resize(elapsed: number): void {
    const roundTrips = elapsed / this.#roundTrip.estimate;
    const fewerItems = this.#items.resize(roundTrips);
    const fewerBytes = this.#bytes.resize(roundTrips);
    if (fewerItems || fewerBytes) this.#roundTrip.doubt();
  }
}
