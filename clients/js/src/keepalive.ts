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
  /** Whether the silence may be caused by a large message in transit to or from a live node. */
  mayBeTransferring(): Promise<boolean>;
  lost(): void;
}

const maxTickInterval = 750;
const ticksBeforeProbe = { expecting: 2, idle: 20 };
const ticksUntilUnresponsive = 3; // after the probe: about 3 s of silence in all, as in the Go client
const stallThreshold = maxTickInterval + 500; // between two ticks
const maxTransferExtensions = 24; // ten minutes with the default timeout

/**
 * Detects a node that has stopped responding. It counts timer ticks instead of time, because a blocked event loop,
 * a throttled tab or a suspended machine would otherwise look like a silent node.
 */
export class Keepalive {
  readonly #link: Monitored;
  readonly #ticksUntilLost: number;
  readonly #timer: ReturnType<typeof setInterval>;
  readonly #enabled: boolean;
  #received = 0;
  #checkedAt = Date.now(); // unlike performance.now, it advances while the machine is suspended
  #stalled = false;
  #silence = Keepalive.#noSilence();

  /** With a timeout of Infinity, it only detects stalls. */
  constructor(link: Monitored, timeout: number) {
    const interval = Math.min(timeout / 32, maxTickInterval);
    this.#link = link;
    this.#enabled = timeout < Infinity;
    this.#ticksUntilLost = Math.ceil(timeout / interval);
    this.#timer = setInterval(() => this.#tick(), interval);
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  /** Reports whether the program has stalled since the last call, in which case it may have missed the node's pings. */
  takeStall(): boolean {
    this.#checkForStall();
    const stalled = this.#stalled;
    this.#stalled = false;
    return stalled;
  }

  #checkForStall(): void {
    const now = Date.now();
    if (now - this.#checkedAt > stallThreshold) this.#stalled = true;
    this.#checkedAt = now;
  }

  static #noSilence() {
    return { ticks: 0, expecting: 0, probedAt: 0, extensions: 0 };
  }

  #tick(): void {
    this.#checkForStall();
    if (!this.#enabled) return;
    const received = this.#link.received();
    if (received !== this.#received) {
      this.#received = received;
      this.#silence = Keepalive.#noSilence();
      return;
    }
    const silence = this.#silence;
    silence.ticks++;
    if (silence.probedAt === 0) {
      if (this.#link.expectsResponse()) silence.expecting++;
      if (silence.expecting < ticksBeforeProbe.expecting && silence.ticks < ticksBeforeProbe.idle) return;
      silence.probedAt = silence.ticks;
      this.#link.probe();
    } else if (silence.ticks === silence.probedAt + ticksUntilUnresponsive) {
      this.#link.unresponsive();
    } else if (silence.ticks === silence.probedAt + this.#ticksUntilLost) {
      void this.#expire();
    }
  }

  async #expire(): Promise<void> {
    const silence = this.#silence;
    if (silence.extensions++ < maxTransferExtensions && (await this.#link.mayBeTransferring())) silence.probedAt = silence.ticks;
    else if (this.#link.received() === this.#received) this.#link.lost();
  }
}
