import { after } from "./events.js";
import type { Cancel } from "./events.js";

/** What a Keepalive needs from its link. */
export interface Monitored {
  /** A counter that changes whenever data arrives. */
  received(): number;
  /** Whether a response is due. */
  expectsResponse(): boolean;
  /** Sends a message that the node responds to. Browsers cannot send WebSocket pings. */
  probe(): void;
  /** New calls should use another link. */
  unresponsive(): void;
  /** Idempotent requests should be hedged. */
  silent(): void;
  /** The size of what may be in transit without any visible progress, and delay the response to a probe. */
  bytesInTransit(): number;
  /** Whether the node accepts another connection. */
  isReachable(): Promise<boolean>;
  lost(): void;
}

const maxTickInterval = 750;
const ticksBeforeProbe = { expecting: 2, idle: 20 };
const ticksUntilUnresponsive = 3; // after the probe: about 3 s of silence in all, as in the Go client
// After the probe. Any sooner, another node might not have noticed the silence yet, and would forward a hedge to the silent node.
const hedgeDelay = 3750;
const idleTicks = 7; // at a time; about 5 s, which still reveals any stall that outlasts a node's default ping timeout
const maxLateness = 500; // of the timer
const stallThreshold = maxTickInterval + maxLateness;
const maxTransferExtensions = 24; // ten minutes with the default timeout
const minTransferRate = 8; // bytes per millisecond

/**
 * Detects a node that has stopped responding. It counts timer ticks instead of time, because a blocked event loop,
 * a throttled tab or a suspended machine would otherwise look like a silent node. While no response is due, its
 * timer fires only once for several ticks.
 */
export class Keepalive {
  readonly #link: Monitored;
  readonly #timeout: number;
  readonly #ticksUntilLost: number;
  readonly #interval: number;
  #cancelTimer?: Cancel; // undefined once stopped
  #ticks = 1; // that the running timer stands for
  #busyBeforeIdle = 0;
  #received = 0;
  #checkedAt = Date.now(); // unlike performance.now, it advances while the machine is suspended
  #stalled = false;
  #silence = Keepalive.#noSilence();

  /** With a timeout of Infinity, it only detects stalls. */
  constructor(link: Monitored, timeout: number) {
    this.#link = link;
    this.#interval = Math.min(timeout / 32, maxTickInterval);
    this.#timeout = timeout;
    this.#ticksUntilLost = Math.ceil(timeout / this.#interval);
    this.#schedule(1);
  }

  stop(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
  }

  /** Resumes single ticks, because a response has become due. */
  wake(): void {
    if (this.#ticks === 1 || !this.#cancelTimer) return;
    if (this.#mayHaveBlockedWhileIdle()) this.#stalled = true;
    this.#checkForStall();
    this.#schedule(1);
  }

  /** Reports whether the program has stalled since the last call, in which case it may have missed the node's pings. */
  takeStall(): boolean {
    this.wake();
    this.#checkForStall();
    const stalled = this.#stalled;
    this.#stalled = false;
    return stalled;
  }

  /** A short stall does not make the idle timer late. */
  #mayHaveBlockedWhileIdle(): boolean {
    return Date.now() - this.#checkedAt > stallThreshold && busyTime() - this.#busyBeforeIdle > stallThreshold;
  }

  #checkForStall(): void {
    const now = Date.now();
    if (now - this.#checkedAt > Math.max(this.#ticks * this.#interval + maxLateness, stallThreshold)) this.#stalled = true;
    this.#checkedAt = now;
  }

  #schedule(ticks: number): void {
    this.#cancelTimer?.();
    this.#ticks = ticks;
    if (ticks > 1) this.#busyBeforeIdle = busyTime();
    this.#cancelTimer = after(ticks * this.#interval, () => this.#fire());
  }

  #fire(): void {
    this.#checkForStall();
    if (this.#timeout < Infinity) this.#checkForSilence();
    const idle = this.#silence.probedAt === 0 && !this.#link.expectsResponse();
    if (this.#cancelTimer) this.#schedule(idle ? idleTicks : 1);
  }

  static #noSilence() {
    return { ticks: 0, expecting: 0, probedAt: 0, extensions: 0 };
  }

  #checkForSilence(): void {
    const received = this.#link.received();
    if (received !== this.#received) {
      this.#received = received;
      this.#silence = Keepalive.#noSilence();
      return;
    }
    const silence = this.#silence;
    silence.ticks += this.#ticks;
    if (silence.probedAt === 0) {
      if (this.#link.expectsResponse()) silence.expecting++;
      if (silence.expecting < ticksBeforeProbe.expecting && silence.ticks < ticksBeforeProbe.idle) return;
      silence.probedAt = silence.ticks;
      this.#link.probe();
    } else if (silence.ticks === silence.probedAt + ticksUntilUnresponsive) {
      this.#link.unresponsive();
    } else if (silence.ticks === silence.probedAt + this.#ticksUntilLost) {
      void this.#expire();
    } else if (silence.ticks === silence.probedAt + Math.ceil(hedgeDelay / this.#interval)) {
      this.#link.silent();
    }
  }

  /** Gives the link up, unless a slow transfer to or from a live node would take longer than the silence has lasted. */
  async #expire(): Promise<void> {
    const silence = this.#silence;
    silence.extensions++;
    const transferTime = this.#link.bytesInTransit() / minTransferRate;
    const mayBeTransferring = silence.extensions <= maxTransferExtensions && transferTime > silence.extensions * this.#timeout;
    if (mayBeTransferring && (await this.#link.isReachable())) silence.probedAt = silence.ticks;
    else if (this.#link.received() === this.#received) this.#link.lost();
  }
}

/** Returns the milliseconds that the event loop has spent other than waiting for events, or 0 in a browser. */
function busyTime(): number {
  return (performance as { eventLoopUtilization?(): { active: number } }).eventLoopUtilization?.().active ?? 0;
}
