import { Deferred } from "./events.js";
import { Slots } from "./invocation.js";
import { encodeMessage } from "./messages.js";
import { checkCodec, checkOptions } from "./options.js";
import { Registry } from "./registry.js";
import { defaultThreads, ThreadPool } from "./threads.js";
import type { Cluster } from "./cluster.js";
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
  /** In place of run, the URL of a module that exports the function. It runs in worker threads. Node.js only. */
  module?: string | URL;
  /** The labels of the data or device that the function runs against. */
  locs?: readonly string[];
  /** Whether a call may safely run twice. */
  idempotent?: boolean;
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
  doc: "string", schema: "object", signature: "string", codec: "string",
};

/** One function with one set of locs. */
export interface Registration {
  worker: Worker;
  name: string;
  locs: string[];
  run: WorkerFunction;
  slots: Slots;
  threads?: ThreadPool;
  /** Its entry in a HELLO message. */
  wire: Fields;
}

/** The functions of one call of Cluster.offer. */
export class Worker {
  /** Resolves when the functions are first registered. Rejects if a node refuses them, or the worker stops before. */
  readonly ready: Promise<void>;
  /** @internal */
  readonly cluster: Cluster;
  /** @internal */
  readonly clusterId?: string;
  /** @internal */
  readonly registrations: Registration[];
  /** @internal */
  readonly calls = new Set<Invocation>();
  /** @internal */
  state: "starting" | "serving" | "stopped" = "starting";
  readonly #ready = new Deferred();
  readonly #registry: Registry;
  #left?: Promise<void>;

  /** @internal */
  constructor(cluster: Cluster, functions: Offers, clusterId: string | undefined) {
    this.cluster = cluster;
    this.clusterId = clusterId;
    this.registrations = Object.entries(functions).flatMap(([name, offers]) =>
      [offers].flat().map((offer) => this.#registration(name, typeof offer === "function" ? { run: offer } : offer)));
    this.ready = this.#ready.promise;
    this.ready.catch(() => {}); // a program need not await it, because failures are logged
    this.#registry = Registry.of(cluster.connection);
    this.#registry.add(this);
  }

  /** Unregisters the functions and waits for their running calls. Calls that have not started go to other workers. */
  async stop(): Promise<void> {
    await this.leave();
    await Promise.all(Array.from(this.calls, (call) => call.finished));
  }

  /**
   * Like stop, but does not wait for functions whose calls were canceled.
   * @internal
   */
  leave(): Promise<void> {
    this.fail(new Error("the worker stopped before its functions were registered"));
    return (this.#left ??= this.#registry.withdraw(this));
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
    this.state = "stopped";
    this.#ready.reject(error);
    for (const { slots, threads } of this.registrations) {
      slots.close();
      threads?.close();
    }
  }

  #registration(name: string, offer: Offer): Registration {
    checkOptions(`function "${name}"`, offer, offerTypes);
    const { module, idempotent, doc, schema, signature, codec } = offer;
    checkCodec(codec, this.cluster.connection.config.cbor);
    const threads = module && !offer.run ? new ThreadPool(String(module), name) : undefined;
    const run = offer.run ?? threads?.run;
    if (!run) throw new TypeError(`function "${name}" needs the option run or module`);
    const locs = [...new Set(offer.locs)];
    const limit = offer.maxConcurrent === Infinity ? 0 : (offer.maxConcurrent ?? (threads ? defaultThreads() : 0));
    const wire = { fun: name, locs, idempotent, max_concurrent: limit, doc, schema, signature, accept: codec === "cbor" ? codec : undefined };
    encodeMessage(wire); // throws here, and not in a later HELLO, if the schema cannot be sent
    return { worker: this, name, locs, run, slots: new Slots(limit), threads, wire };
  }
}
