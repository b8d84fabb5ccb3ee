import { messageOf } from "./errors.js";
import { Deferred } from "./events.js";
import { Slots } from "./invocation.js";
import { encodeMessage } from "./messages.js";
import { checkCodec, checkOptions } from "./options.js";
import { nodeProcess } from "./platform.js";
import { allowProxies, pinFields, unwrap } from "./proxies.js";
import { Registry } from "./registry.js";
import { defaultThreads, ThreadPool } from "./threads.js";
import type { Cluster } from "./cluster.js";
import type { Connection } from "./connection.js";
import type { InputParameter } from "./input.js";
import type { Invocation } from "./invocation.js";
import type { OptionTypes } from "./options.js";
import type { Fields, Untyped, WireCall } from "./protocol.js";

/** The value of `this` in a worker's function. */
export interface CallContext extends WireCall {
  /** Aborted when the call is canceled or times out, or its connection is lost. */
  signal: AbortSignal;
  /** Makes calls on behalf of the caller, with its identity, headers, trace and deadline. */
  cluster: Cluster;
}

/** Keyword arguments arrive as a last argument. A generator returns a stream. */
export type WorkerFunction = (this: CallContext, ...args: Untyped[]) => unknown;

export interface Offer {
  run?: WorkerFunction;
  /** In place of run, the URL of a module that exports the function. It runs in worker threads. Not in browsers. */
  module?: string | URL;
  /** The parameter that takes a stream. The function gets an async iterable there, even if the caller passes a list. */
  input?: InputParameter;
  /** The labels of the data or device that the function runs against. */
  locs?: readonly string[];
  /** Whether a call may safely run twice. */
  idempotent?: boolean;
  /** A call must name one of locs, or have a key if there are none. A key's calls run only on its owner. */
  sharded?: boolean;
  /** The most calls that run at once, including those that continue after a timeout. 0 means no limit. */
  maxConcurrent?: number;
  doc?: string;
  /** JSON Schemas for mpreg.describe, OpenAPI and the web UI. Arguments are not checked against them. */
  schema?: { params?: readonly object[]; variadic?: boolean; keywords?: object | null; result?: object | null; stream?: boolean };
  /** The signature for people to read, such as "(text: string) => number". */
  signature?: string;
  /** "cbor" receives bytes and times with their types from every caller that sends CBOR, including Go and HTTP clients. */
  codec?: "json" | "cbor";
}

/** Functions by name. A list registers one name with several sets of locs. */
export type Offers = Readonly<Record<string, WorkerFunction | Offer | readonly (WorkerFunction | Offer)[]>>;

const offerTypes: OptionTypes<Offer> = {
  run: "function", module: "string or object", locs: "array", idempotent: "boolean", maxConcurrent: "number",
  doc: "string", schema: "object", signature: "string", codec: "string", input: "object", sharded: "boolean",
};

/** One function with one set of locs. */
export interface Registration {
  worker: Worker;
  name: string;
  locs: string[];
  /** Equal for registrations that a node does not tell apart. */
  identity: string;
  run: WorkerFunction;
  input?: InputParameter;
  slots: Slots;
  threads?: ThreadPool;
  /** Its entry in a HELLO message. */
  wire: Fields;
}

/** The functions of one call of Cluster.offer. */
export class Worker {
  /**
   * Resolves when the functions are first registered. Rejects if a node refuses them, a module cannot be
   * loaded, or the client is closed. After stop, it may never settle.
   */
  readonly ready: Promise<void>;
  /** @internal */
  readonly cluster: Cluster;
  /** @internal */
  readonly connection: Connection;
  /** @internal */
  readonly clusterId?: string;
  /** @internal */
  readonly registrations: Registration[];
  /** @internal */
  readonly calls = new Set<Invocation>();
  /** @internal */
  state: "loading" | "starting" | "serving" | "stopped" = "starting";
  readonly #ready = new Deferred();
  readonly #registry: Registry;
  #left?: Promise<void>;

  /** @internal */
  constructor(cluster: Cluster, functions: Offers, clusterId: string | undefined) {
    this.cluster = cluster;
    this.connection = unwrap(cluster).connection;
    this.clusterId = clusterId;
    this.registrations = Object.entries(functions).flatMap(([name, offers]) =>
      [offers].flat().map((offer) => this.#registration(name, typeof offer === "function" ? { run: offer } : offer)));
    allowProxies(this);
    pinFields(this, "cluster", "connection", "registrations", "calls");
    this.ready = this.#ready.promise;
    this.ready.catch(() => {}); // a program need not await it, because failures are logged
    this.#registry = Registry.of(this.connection);
    const pools = this.registrations.flatMap(({ threads }) => threads ?? []);
    if (pools.length > 0) this.state = "loading";
    this.#registry.add(this);
    if (this.state === "loading") void this.#load(pools);
  }

  /**
   * Unregisters the functions and waits for their running calls. Calls that have not started go to other workers.
   * Fan-outs report a shard that no other worker provides as missing, unless retire is set.
   */
  async stop(options?: { retire?: boolean }): Promise<void> {
    const worker = unwrap(this);
    await worker.leave(Boolean(options?.retire));
    await Promise.all(Array.from(worker.calls, (call) => call.finished));
  }

  /**
   * Like stop, but does not wait for functions whose calls were canceled.
   * @internal
   */
  leave(retire = false): Promise<void> {
    this.#halt(); // ready does not reject, or a program that awaits it would crash in the middle of its shutdown
    return (this.#left ??= this.#registry.withdraw(this, retire));
  }

  /**
   * Omits the registrations, which refer back to the worker.
   * @internal
   */
  toJSON(): object {
    return { state: this.state, functions: this.registrations.map(({ name }) => name) };
  }

  /** @internal */
  registered(): void {
    if (this.state === "starting") this.state = "serving";
    this.#ready.resolve();
  }

  /**
   * Starts no more calls. ready rejects with the error unless it has resolved.
   * @internal
   */
  fail(error: Error): void {
    if (this.state !== "stopped") this.#ready.reject(error);
    this.#halt();
  }

  /** Registers the functions when their modules have loaded, so that a broken worker never counts as ready. */
  async #load(pools: ThreadPool[]): Promise<void> {
    try {
      await Promise.all(pools.map((pool) => pool.load()));
      if (this.state !== "loading") return;
      this.state = "starting";
      this.#registry.add(this);
    } catch (error) {
      if (this.state !== "loading") return;
      this.connection.config.log(`cannot register functions: ${messageOf(error)}`, error);
      this.fail(error as Error);
      await this.leave();
    }
  }

  #halt(): void {
    this.state = "stopped";
    for (const { slots, threads } of this.registrations) {
      slots.close();
      threads?.close();
    }
  }

  #registration(name: string, offer: Offer): Registration {
    checkOptions(`function "${name}"`, offer, offerTypes);
    const { module, idempotent, sharded, doc, schema, signature, codec } = offer;
    checkCodec(codec, this.connection.config.cbor);
    const input = offer.input && inputParameter(name, offer.input);
    const threads = module && !offer.run ? new ThreadPool(String(module), name, input?.position) : undefined;
    if (threads && !nodeProcess) throw new TypeError(`the option module of function "${name}" needs Node.js`);
    const run = offer.run ?? threads?.run;
    if (!run) throw new TypeError(`function "${name}" needs the option run or module`);
    const locs = [...new Set(offer.locs)];
    const limit = offer.maxConcurrent === Infinity ? 0 : (offer.maxConcurrent ?? (threads ? defaultThreads() : 0));
    const wire = { fun: name, locs, idempotent, sharded, max_concurrent: limit, doc, schema, signature, input, accept: codec === "cbor" ? codec : undefined };
    encodeMessage(wire); // throws here, and not in a later HELLO, if the schema cannot be sent
    const identity = JSON.stringify([name, ...[...locs].sort()]);
    return { worker: this, name, locs, identity, run, input, slots: new Slots(limit), threads, wire };
  }
}

function inputParameter(name: string, input: InputParameter): InputParameter {
  checkOptions(`function "${name}" input`, input, { position: "number", bytes: "boolean" });
  const { position, bytes } = input;
  if (!Number.isInteger(position) || position < 0) throw new TypeError(`the input of function "${name}" needs a position, counted from 0`);
  return { position, bytes: bytes || undefined };
}
