// @ts-check
// The rates, latencies and running calls of a set of registrations.

import { quantile } from "./watch.mjs";

/** @import { Activity, Monitor } from "./monitor.mjs" */

const additive = /** @type {const} */ ([
  "succeeded", "runs", "failures", "errors", "unroutable", "rejected", "timedOut", "partial", "running", "unsuccessfulEver",
]);
const rounding = 1e-6; // the error of a difference of rates

/** Rates are per second. */
export class Figures {
  // Counted on the node that ran the call. Cancellations are not failures.
  succeeded = 0;
  runs = 0;
  failures = 0;
  running = 0;
  oldestMS = 0;
  /** @type {number[]} the latency histogram of the current window */
  took = [];
  /** @type {number[]} the latency histogram since the function was registered */
  tookEver = [];
  /** How many of those calls failed, were canceled or finished too late. */
  unsuccessfulEver = 0;

  // Counted on the node that the caller contacted, after all retries.
  errors = 0;
  unroutable = 0;
  rejected = 0;
  timedOut = 0;
  partial = 0;

  get calls() { return this.succeeded + this.errors; }
  /** The errors that the function itself returned to callers. */
  get ownErrors() {
    const rest = this.errors - this.unroutable - this.rejected - this.timedOut;
    return rest < rounding ? 0 : rest;
  }

  /** The number of calls that the latencies are based on. */
  get samples() { return sum(this.took); }
  /** @returns {number | undefined} in ms */
  get median() { return quantile(this.took, 0.5); }
  /** @returns {number | undefined} in ms */
  get p99() { return quantile(this.took, 0.99); }
  /** @returns {number | undefined} the median of all calls, unless most were unsuccessful: it may then be their timeout */
  get usualMS() { return 2 * this.unsuccessfulEver > sum(this.tookEver) ? undefined : quantile(this.tookEver, 0.5); }

  /**
   * Returns the figures of an entry of a node's activity, or of one of its shards.
   * @param {Monitor} monitor
   * @param {Activity} entry
   * @param {Activity} [shard]
   */
  static of(monitor, entry, shard) {
    const f = new Figures();
    const { running = 0, oldest_ms: oldestMS = 0, took, failed = 0, late = 0 } = shard ?? entry;
    Object.assign(f, { running, oldestMS, tookEver: [...took], unsuccessfulEver: failed + late });
    const { seconds, list } = monitor.increases(entry, shard);
    for (const { took, failed = 0, canceled = 0, late = 0, errors = 0, unroutable = 0, rejected = 0, timed_out: timedOut = 0, partial = 0 } of list) {
      addBuckets(f.took, took);
      // A node reads its counters one by one, so a difference can be slightly negative.
      f.succeeded += Math.max(sum(took) - failed - late, 0) / seconds;
      f.failures += Math.max(failed - canceled, 0) / seconds;
      f.runs += sum(took) / seconds;
      f.errors += errors / seconds;
      f.unroutable += unroutable / seconds;
      f.rejected += rejected / seconds;
      f.timedOut += timedOut / seconds;
      f.partial += partial / seconds;
    }
    return f;
  }

  /** @param {Figures} other */
  add(other) {
    for (const name of additive) this[name] += other[name];
    this.oldestMS = Math.max(this.oldestMS, other.oldestMS);
    addBuckets(this.took, other.took);
    addBuckets(this.tookEver, other.tookEver);
  }

  /** Returns the figures of the calls that ran on a node: its errors are the calls that failed there. */
  executed() {
    return Object.assign(new Figures(), this, {
      succeeded: Math.max(this.runs - this.failures, 0), errors: this.failures, unroutable: 0, rejected: 0, timedOut: 0, partial: 0,
    });
  }
}

/** @param {number[]} list */
const sum = (list) => list.reduce((a, b) => a + b, 0);

/**
 * @param {number[]} histogram
 * @param {number[]} more
 */
function addBuckets(histogram, more) {
  more.forEach((n, i) => { histogram[i] = (histogram[i] ?? 0) + n; });
}
