import { clientClosed, codes, fromWire } from "./errors.js";
import { after, onAbort } from "./events.js";
import { decline, Invocation } from "./invocation.js";
import { watchProcess } from "./shutdown.js";
import { redact } from "./socket.js";
import type { Connection, WorkerListener } from "./connection.js";
import type { MpregError } from "./errors.js";
import type { Cancel } from "./events.js";
import type { Link } from "./link.js";
import type { Fields, Incoming, WireCall } from "./protocol.js";
import type { Registration, Worker } from "./worker.js";

/** What the workers have on one link. */
export interface Session {
  link: Link;
  /** The workers whose HELLO was sent. */
  announced: Set<Worker>;
  calls: Map<string, Invocation>;
  /** A session holds its link open until it is leaving. A draining node closes the link itself. */
  state: "serving" | "draining" | "leaving";
  /** The node's limit, once it has confirmed a HELLO. A call may arrive before that. */
  maxMessageBytes?: number;
}

const maxCallBytes = 64 << 20; // the default limit of nodes
const reregisterInterval = 2000;
const confirmationTimeout = 5000;

const registries = new WeakMap<Connection, Registry>();

/** Keeps the workers of one connection registered on its current link, and dispatches their calls. */
export class Registry implements WorkerListener {
  readonly #connection: Connection;
  readonly #workers = new Set<Worker>();
  readonly #sessions = new Map<Link, Session>();
  #byName = new Map<string, Registration[]>();
  #cancelWait?: Cancel;
  #cancelRetry?: Cancel;
  #unwatchProcess?: Cancel;
  #lastProblem?: string;

  static of(connection: Connection): Registry {
    const registry = registries.get(connection) ?? new Registry(connection);
    registries.set(connection, registry);
    return registry;
  }

  private constructor(connection: Connection) {
    this.#connection = connection;
    connection.workers = this;
    onAbort(connection.closing, () => {
      this.#cancelRetry?.();
      this.#unwatchProcess?.();
      for (const worker of this.#workers) worker.fail(clientClosed());
    });
  }

  /** Adds a worker. One that is loading is added again when it has finished. */
  add(worker: Worker): void {
    if (this.#connection.closed) return worker.fail(clientClosed());
    this.#workers.add(worker);
    this.#index();
    this.#unwatchProcess ??= watchProcess({
      leave: () => Promise.all(Array.from(this.#workers, (each) => each.leave())),
      close: () => this.#connection.close(),
    });
    this.#announce();
  }

  /** Unregisters a stopped worker, and returns when the nodes have received the responses to its calls. */
  async withdraw(worker: Worker, retire: boolean): Promise<void> {
    if (this.#active().length === 0) this.#stopWaiting();
    const sessions = [...this.#sessions.values()].filter((session) => session.announced.delete(worker));
    await Promise.all(sessions.map((session) => confirmation(session.link, this.#goodbye(session, worker, retire))));
    await Promise.all(Array.from(worker.calls, (call) => call.settled));
    // The program may exit next, which would lose the responses that the nodes have yet to read.
    await Promise.all(sessions.map(({ link }) => confirmation(link, link.roundTrip())));
    this.#workers.delete(worker);
    this.#index();
  }

  changed(link: Link): void {
    const session = this.#sessions.get(link);
    if (session && link.state === "closed") {
      this.#sessions.delete(link);
      for (const call of session.calls.values()) call.cancel();
    }
    if (!session) return;
    if (this.#active().length === 0) return void this.#leave(session);
    if (session.state === "leaving") return;
    if (!this.#cancelWait && session.announced.size > 0 && !this.#connection.current()) this.#report(`${link.reason}; reconnecting`);
    this.#announce();
  }

  message(link: Link, message: Incoming, size: number): void {
    const session = this.#sessions.get(link);
    if (!session) return;
    switch (message.role) {
      case "internal-rpc":
        return this.#dispatch(session, message as Incoming & WireCall);
      case "cancel":
        return session.calls.get(message.u)?.cancel();
      case "ack":
        return session.calls.get(message.u)?.acknowledge({ items: message.n ?? 0, bytes: message.bytes ?? 0 });
      case "input":
      case "input-end":
        return session.calls.get(message.u)?.receiveInput(message, size);
      case "draining":
        return this.#moveOn(session);
      case "stopping": // the link serves as before until another node accepts
        return void this.#connection.replace(link, message.condition).then((replaced) => replaced && this.#moveOn(session));
    }
  }

  /** Makes the workers register on another link. They stay registered on this one, until its node closes it. */
  #moveOn(session: Session): void {
    if (session.state === "serving") session.state = "draining";
    session.link.retire(`${redact(session.link.url)} is draining`);
  }

  busyDrainingLink(): Link | undefined {
    return [...this.#sessions.values()].find(({ state, link, calls }) => state === "draining" && link.writable && calls.size > 0)?.link;
  }

  #active(): Worker[] {
    return [...this.#workers].filter(({ state }) => state === "starting" || state === "serving");
  }

  /** Lists the registrations of each name, those of the latest worker first. */
  #index(): void {
    this.#byName = new Map();
    const loaded = [...this.#workers].filter(({ state }) => state !== "loading");
    for (const registration of loaded.reverse().flatMap((worker) => worker.registrations)) {
      const list = this.#byName.get(registration.name) ?? [];
      list.push(registration);
      this.#byName.set(registration.name, list);
    }
  }

  /** Registers the workers that the current link does not know, or waits for a link. */
  #announce(): void {
    const workers = this.#active();
    if (workers.length === 0) return;
    const link = this.#connection.current();
    if (!link) {
      this.#cancelWait ??= this.#connection.wait({
        connected: () => {
          this.#stopWaiting();
          this.#announce();
        },
        failed: (error) => this.#connectFailed(error),
      }, false);
      return;
    }
    const session = this.#sessions.get(link) ?? { link, announced: new Set(), calls: new Map(), state: "serving" };
    if (!this.#sessions.has(link)) link.hold();
    this.#sessions.set(link, session);
    for (const worker of workers) if (!session.announced.has(worker)) void this.#hello(session, worker);
  }

  #stopWaiting(): void {
    this.#cancelWait?.();
    this.#cancelWait = undefined;
  }

  #connectFailed(error: MpregError): void {
    if (this.#connection.closed) return;
    if (error.code !== codes.unavailable) for (const worker of this.#active()) this.#giveUpIfStarting(worker, error);
    if (this.#active().length === 0) this.#stopWaiting();
    else this.#report(`${error.message}; retrying`);
  }

  // A rejection at the start is a mistake in the configuration. Later it may be temporary, like an expired token.
  #giveUpIfStarting(worker: Worker, error: MpregError): boolean {
    if (worker.state !== "starting") return false;
    this.#connection.config.log(`cannot register functions: ${error.message}`);
    worker.fail(error);
    void worker.leave();
    return true;
  }

  /** Logs a problem, unless it is the same as the last. */
  #report(problem: string): void {
    if (problem !== this.#lastProblem) this.#connection.config.log(problem);
    this.#lastProblem = problem;
  }

  async #hello(session: Session, worker: Worker): Promise<void> {
    const { link } = session;
    const tokenGeneration = link.credentials?.generation;
    session.announced.add(worker);
    const response = await notice(link, "HELLO", {
      cluster_id: worker.clusterId ?? link.target.clusterId,
      offers: worker.registrations.map(({ wire }) => wire),
      message_bytes: maxCallBytes,
      answers_canceled: true,
      drain_notice: true,
      stop_notice: true,
      adaptive_window: true,
    });
    if (!response.error) {
      session.maxMessageBytes = response.message_bytes;
      return this.#registered(session, worker);
    }
    session.announced.delete(worker);
    const error = fromWire(response.error);
    if (error.code === codes.unavailable) return link.retire(error.message);
    if (error.code === codes.unauthenticated && (await link.credentials?.renew(tokenGeneration))) return this.#announce();
    if (worker.state === "stopped" || this.#giveUpIfStarting(worker, error)) return;
    this.#report(`cannot register functions: ${error.message}; retrying`);
    this.#cancelRetry?.();
    this.#cancelRetry = after(reregisterInterval, () => this.#announce());
  }

  #registered(session: Session, worker: Worker): void {
    worker.registered();
    if (this.#lastProblem !== undefined) this.#connection.config.log("connected and registered");
    this.#lastProblem = undefined;
    // A draining node may still need the functions for the requests that it has accepted.
    for (const old of this.#sessions.values()) {
      if (old !== session && old.link.state === "retired" && old.state === "serving") void this.#leave(old);
    }
  }

  /** Unregisters from a retired link, which then closes after its last call. */
  async #leave(session: Session): Promise<void> {
    const { link } = session;
    if (session.state === "leaving") return;
    session.state = "leaving";
    session.announced.clear();
    await notice(link, "GOODBYE", {});
    link.release();
  }

  async #goodbye(session: Session, worker: Worker, retire: boolean): Promise<void> {
    const others = [...session.announced];
    // What another worker provides too stays registered, or the node would fail the calls that it has queued.
    const own = new Set(worker.registrations.map(({ identity }) => identity));
    const replicas = others.flatMap(({ registrations }) => registrations.filter(({ identity }) => own.has(identity)));
    const kept = new Set(replicas.map(({ identity }) => identity));
    const gone = worker.registrations.filter(({ identity }) => !kept.has(identity));
    // An entry without locs also matches the registrations of other workers. These are repeated afterwards, as are
    // the replicas, whose options may differ.
    const names = new Set(gone.filter(({ locs }) => locs.length === 0).map(({ name }) => name));
    // A GOODBYE that names functions retires their shards, unless it says that they are exiting.
    const offers = others.length > 0 || retire ? gone.map(({ name, locs }) => ({ fun: name, locs })) : undefined;
    const exiting = offers && !retire ? true : undefined;
    const confirmed = offers?.length === 0 ? undefined : notice(session.link, "GOODBYE", { offers, exiting });
    const affected = others.filter((other) => other.registrations.some(({ name, identity }) => names.has(name) || kept.has(identity)));
    await Promise.all([confirmed, ...affected.map((other) => this.#hello(session, other))]);
  }

  #dispatch(session: Session, call: Incoming & WireCall): void {
    const registration = bestMatch(this.#byName.get(call.command) ?? [], call);
    if (call.undecodable) decline(session.link, call.u, codes.invalidArgument, `cannot decode the arguments: ${call.undecodable}`);
    else if (!registration) decline(session.link, call.u, codes.unavailable, `the worker no longer provides "${call.command}"`);
    else Invocation.start(session, registration, call);
  }
}

function notice(link: Link, what: string, fields: Fields): Promise<Incoming> {
  return link.control(what.toLowerCase(), { role: "server", server: { what, ...fields } });
}

/** Waits for a node's response, but not for long unless an upload explains the delay. */
function confirmation(link: Link, response: Promise<unknown>): Promise<void> {
  return new Promise((resolve) => {
    const timer = setInterval(() => {
      if (!link.uploading) finish();
    }, confirmationTimeout);
    const finish = () => {
      clearInterval(timer);
      resolve();
    };
    response.then(finish, finish);
  });
}

/** Selects the registration that a call is for. The node omits offer_locs only if that registration has no locs. */
function bestMatch(candidates: Registration[], { offer_locs = [] }: WireCall): Registration | undefined {
  if (candidates.length < 2) return candidates[0];
  const matches = candidates.filter(({ locs }) => locs.length === offer_locs.length && locs.every((loc) => offer_locs.includes(loc)));
  return matches.find(({ worker }) => worker.state !== "stopped") ?? matches[0] ?? candidates[0];
}
