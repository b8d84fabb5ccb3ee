import { Deferred } from "./events.js";
import type { Connection } from "./connection.js";
import type { Cancel } from "./events.js";
import type { Link } from "./link.js";
import type { Encoded } from "./messages.js";
import type { Incoming } from "./protocol.js";

/** The time for which a hedge outlasts a recovery, in case the first attempt fails on resuming. */
const recoveryGrace = 500;
/** The age from which a hedged request was certainly sent before the silence, which lasts at most 6 s until then. */
const arrivedAge = 6500;
const largeTransfer = 64 * 1024;

/**
 * The second attempt of an idempotent request whose link has gone silent. The first attempt goes on, because its node
 * may only be paused, and may be the function's only provider. No error ends the other attempt. Even a function's
 * own may be due to the pause, or to a lock of that attempt.
 */
export class Hedge {
  /** Whether the request was written, and so may have run. */
  sent = false;
  /** Whether it was canceled or has ended unsent, so that another hedge may take its place. */
  withdrawn = false;
  readonly #connection: Connection;
  readonly #silent: Link;
  readonly #encode: (u: string, link: Link) => Encoded;
  readonly #outcome = new Deferred<Incoming | undefined>();
  #cancel?: Cancel;
  #firstFailed = false;

  /** age is that of the first attempt, in milliseconds. */
  constructor(connection: Connection, silent: Link, recovery: Promise<void>, age: number, encode: (u: string, link: Link) => Encoded) {
    this.#connection = connection;
    this.#silent = silent;
    this.#encode = encode;
    const link = connection.current();
    if (link) this.#send(link);
    else if (connection.closed) this.cancel();
    else this.#cancel = connection.wait({ connected: (next) => this.#send(next), failed: () => this.cancel() }, true);
    // A hedge that is behind its first attempt only takes capacity from it. But a request that was sent into the silence
    // arrives with the recovery, so its hedge is ahead. That does harm only beside a large transfer.
    const transferAt = silent.received() + largeTransfer;
    void recovery.then(() => this.#cancelIf(() => age >= arrivedAge || silent.received() >= transferAt));
  }

  /** Resolves to undefined if the attempt fails. */
  get outcome(): Promise<Incoming | undefined> {
    return this.#outcome.promise;
  }

  /** Returns the outcome after the first attempt has failed. A recovery no longer cancels a request that was sent. */
  finish(): Promise<Incoming | undefined> {
    this.#firstFailed = true;
    return this.outcome;
  }

  cancel(): void {
    this.withdrawn = true;
    this.#cancel?.();
    this.#outcome.resolve(undefined);
  }

  /** Watches the hedge from the recovery until it is done. */
  #cancelIf(isUnneeded: () => boolean): void {
    if (!this.sent) return this.cancel();
    const timer = setInterval(() => !this.#firstFailed && isUnneeded() && this.cancel(), recoveryGrace);
    void this.outcome.then(() => clearInterval(timer));
  }

  #send(link: Link): void {
    const u = this.#connection.nextID();
    const withdraw = link.inTurn(() => this.#write(u, link));
    this.#cancel = () => {
      withdraw();
      link.cancel(u);
    };
  }

  #write(u: string, link: Link): void {
    const { retryBudget } = this.#connection;
    const data = link.writable ? this.#tryEncode(u, link) : undefined;
    if (data === undefined || !(retryBudget.silences.isIsolated(this.#silent) || retryBudget.withdraw())) {
      this.withdrawn = true;
      this.#outcome.resolve(undefined);
      return;
    }
    this.sent = true;
    link.request(u, data, (response) => this.#outcome.resolve(response.error ? undefined : response));
  }

  #tryEncode(u: string, link: Link): Encoded | undefined {
    try {
      return this.#encode(u, link);
    } catch {
      return undefined; // the deadline has passed, which the first attempt reports
    }
  }
}
