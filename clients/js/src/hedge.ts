import { Deferred } from "./events.js";
import type { Connection } from "./connection.js";
import type { Cancel } from "./events.js";
import type { Link } from "./link.js";
import type { Encoded } from "./messages.js";
import type { Incoming } from "./protocol.js";

/** The time for which a hedge outlasts a recovery, in case the first attempt fails on resuming. */
const recoveryGrace = 500;
const largeResponse = 64 * 1024;
/** The longest that a link is silent before its requests are hedged. */
const maxSilence = 6000;

/** The cause of a hedge. */
export interface Silence {
  link: Link;
  recovery: Promise<void>;
  /** The age of the first attempt, in milliseconds. */
  age: number;
}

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
  readonly #encode: (u: string, link: Link) => Encoded;
  readonly #outcome = new Deferred<Incoming | undefined>();
  #cancel?: Cancel;
  #firstFailed = false;
  /** Reports whether the response may have begun. Its node would send all of it despite a cancellation. */
  #mayBeArriving = () => false;

  /** Without a silence, the hedge replaces a canceled one after the first attempt has failed. */
  constructor(connection: Connection, encode: (u: string, link: Link) => Encoded, silence?: Silence) {
    this.#connection = connection;
    this.#encode = encode;
    const link = connection.current();
    if (link) this.#send(link);
    else if (connection.closed) this.cancel();
    else this.#cancel = connection.wait({ connected: (next) => this.#send(next), failed: () => this.cancel() }, true);
    if (silence) this.#cancelIfUnneeded(silence);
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

  /** After the recovery, cancels a hedge that only takes capacity. Any other may still meet the deadline. */
  #cancelIfUnneeded({ link, recovery, age }: Silence): void {
    // The first attempt may have been paused, so only its time before the silence counts as a lead.
    const behindUntil = performance.now() + age - maxSilence;
    const { roundTrips } = link;
    const check = () => {
      // Only a round trip shows that the direction to the node works too.
      const isBehind = link.roundTrips !== roundTrips && performance.now() < behindUntil;
      if (isBehind && !this.#firstFailed && !this.#mayBeArriving()) this.cancel();
    };
    void recovery.then(() => {
      if (!this.sent) return this.cancel();
      const timer = setInterval(check, recoveryGrace);
      void this.outcome.then(() => clearInterval(timer));
    });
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
    const data = link.writable ? this.#tryEncode(u, link) : undefined;
    if (data === undefined) {
      this.withdrawn = true;
      this.#outcome.resolve(undefined);
      return;
    }
    this.sent = true;
    const received = link.received();
    this.#mayBeArriving = () => link.received() - received >= largeResponse;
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
