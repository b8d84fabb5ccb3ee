import { dial, dialBetter } from "./dial.js";
import { clientClosed } from "./errors.js";
import { after, backoff } from "./events.js";
import { URLOrder } from "./order.js";
import { minLinkAge, RetryBudget } from "./retry.js";
import type { Config } from "./config.js";
import type { MpregError } from "./errors.js";
import type { Cancel } from "./events.js";
import type { Link, LinkListener } from "./link.js";
import type { Incoming } from "./protocol.js";

/** Someone who needs a link. */
export interface Waiter {
  connected(link: Link): void;
  /** No node could be reached. Unless the waiter cancels its wait, the connection tries again. */
  failed(error: MpregError): void;
}

/** The workers of a connection. */
export interface WorkerListener extends LinkListener {
  /** Returns a link to a draining node on which a worker is still running a call. */
  busyDrainingLink(): Link | undefined;
}

type ConnectionState =
  | { name: "idle" } // nobody needs a link
  | { name: "pausing"; until: number; cancel: Cancel } // before the next dial
  | { name: "dialing" }
  | { name: "connected"; link: Link }
  | { name: "closed" };

/** A client's links to a cluster: at most one that takes new requests, and any that are finishing theirs. */
export class Connection {
  readonly config: Config;
  readonly retryBudget = new RetryBudget();
  workers?: WorkerListener;
  /** When a link last stopped taking requests. */
  lostAt = -Infinity;
  /** Why the last dial failed, until one succeeds. */
  dialError?: MpregError;
  #state: ConnectionState = { name: "idle" };
  readonly #links = new Set<Link>();
  readonly #waiters = new Set<Waiter>();
  readonly #closing = new AbortController();
  readonly #order = new URLOrder();
  #dialedAt = -Infinity;
  #failures = 0; // consecutive failed dials and short-lived links
  #moving = false; // it looks for a better node
  #lastID = 0;

  constructor(config: Config) {
    this.config = config;
  }

  get closed(): boolean {
    return this.#state.name === "closed";
  }

  /** Aborted by close. */
  get closing(): AbortSignal {
    return this.#closing.signal;
  }

  /** Returns a request ID that is unique across all links. */
  nextID(): string {
    return String(++this.#lastID);
  }

  /** Returns the link for new requests, if there is one. */
  current(): Link | undefined {
    if (this.#state.name !== "connected") return undefined;
    const { link } = this.#state;
    if (link.writable) return link;
    link.retire("the node is closing the connection");
    return undefined;
  }

  /**
   * Notifies a waiter when there is a link. Call it only if there is none, and the connection is not closed.
   * A new call is urgent: it shortens a long backoff, since the node may be back.
   */
  wait(waiter: Waiter, urgent: boolean): Cancel {
    this.#waiters.add(waiter);
    this.#scheduleDial(urgent ? Math.min(this.#failures, 1) : this.#failures);
    return () => void this.#waiters.delete(waiter);
  }

  /** Allows the node to send n more items of a stream, and so many more bytes. */
  acknowledge(u: string, n = 1, bytes = 0): void {
    for (const link of this.#links) link.acknowledge(u, n, bytes);
  }

  /** Replaces the current link with one to a node that meets a condition, and reports whether it has. The link stays open. */
  async replace(link: Link, condition?: string): Promise<boolean> {
    if (this.#moving || this.current() !== link) return false;
    this.#moving = true;
    const next = await dial(this.config, this.#order, this.closing, condition).catch(() => undefined);
    this.#moving = false;
    if (!next || this.current() !== link) {
      next?.close("the link is no longer needed");
      return false;
    }
    this.#adopt(next);
    return true;
  }

  close(): void {
    if (this.#state.name === "pausing") this.#state.cancel();
    this.#state = { name: "closed" };
    this.#closing.abort(clientClosed());
    for (const link of this.#links) link.close(clientClosed().message);
    this.#failWaiters(clientClosed());
    this.#waiters.clear();
  }

  #scheduleDial(failures: number): void {
    const state = this.#state;
    const until = failures === 0 ? 0 : this.#dialedAt + backoff(failures);
    if (state.name === "pausing" && until < state.until) state.cancel();
    else if (state.name !== "idle") return;
    const delay = until - performance.now();
    if (delay > 0) this.#state = { name: "pausing", until, cancel: after(delay, () => void this.#dial()) };
    else void this.#dial();
  }

  // A dial continues even if its waiters give up. Otherwise calls with short timeouts might never get a link.
  async #dial(): Promise<void> {
    this.#state = { name: this.#waiters.size > 0 ? "dialing" : "idle" };
    if (this.#waiters.size === 0) return;
    let link: Link;
    try {
      link = await dial(this.config, this.#order, this.closing);
    } catch (error) {
      if (this.closed) return;
      this.#dialedAt = performance.now();
      this.#failures++;
      this.#failWaiters((this.dialError = error as MpregError));
      if (this.closed) return;
      this.#state = { name: "idle" };
      if (this.#waiters.size > 0) this.#scheduleDial(this.#failures);
      return;
    }
    if (this.closed) link.close(clientClosed().message);
    else this.#adopt(link);
  }

  #failWaiters(error: MpregError): void {
    for (const waiter of [...this.#waiters]) waiter.failed(error);
  }

  #adopt(link: Link): void {
    this.#state = { name: "connected", link };
    this.#links.add(link);
    this.#dialedAt = link.openedAt;
    this.dialError = undefined;
    link.listener = {
      changed: () => this.#linkChanged(link),
      message: (_, message, size) => {
        if (message.role === "move") void this.#follow(link, message);
        else this.workers?.message(link, message, size);
      },
    };
    const waiters = [...this.#waiters];
    this.#waiters.clear();
    for (const waiter of waiters) waiter.connected(link);
  }

  /** Follows a node's advice to look for a better one. The link serves until there is one. Workers do not follow it. */
  async #follow(link: Link, move: Incoming): Promise<void> {
    if (move.home) this.#order.home = move.home;
    const mayMove = () => this.current() === link && !this.workers;
    if (!move.condition) return;
    if (this.current() !== link) return link.send('{"role":"moved"}'); // the node holds requests until it gets an answer
    if (this.#moving) return;
    this.#moving = true;
    const better = mayMove() ? await dialBetter(this.config, this.#order, link, move, this.closing).catch(() => undefined) : undefined;
    this.#moving = false;
    if (!better || !mayMove()) {
      better?.close("the link is no longer needed");
      return link.send(this.current() === link ? '{"role":"stayed"}' : '{"role":"moved"}');
    }
    this.#order.connected([better.url]);
    this.#adopt(better);
    link.send('{"role":"moved"}');
    link.retire("another node serves the client better");
  }

  #linkChanged(link: Link): void {
    if (link.state === "closed") this.#links.delete(link);
    if (this.#state.name === "connected" && this.#state.link === link) {
      this.#state = { name: "idle" };
      this.lostAt = performance.now();
      this.#failures = this.lostAt - link.openedAt < minLinkAge ? this.#failures + 1 : 0;
      if (this.#failures === 0) this.#order.markStable();
    }
    this.workers?.changed(link);
  }
}
