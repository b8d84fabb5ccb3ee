import { Config } from "./config.js";
import { Connection } from "./connection.js";
import { Exchange, parentLink } from "./exchange.js";
import { callOptionTypes, checkCodec, checkOptions } from "./options.js";
import { customInspect, maskValues } from "./printing.js";
import { allowProxies, pinFields, unwrap } from "./proxies.js";
import { Request, withRouting } from "./request.js";
import { isPushSource } from "./source.js";
import { streamItems } from "./stream.js";
import { holdInput, inputStream, isInput } from "./upload.js";
import { clientMark } from "./values.js";
import { Worker } from "./worker.js";
import type { URLs } from "./config.js";
import type { Outgoing, Settings } from "./exchange.js";
import type { CallOptions, ClusterOptions } from "./options.js";
import type { Untyped, WireRequest } from "./protocol.js";
import type { ArgumentsOf, FunctionName, ItemOf, ResultOf } from "./typed.js";
import type { Offers } from "./worker.js";

/**
 * A client of a cluster. It connects on first use, and moves to another node when its node is lost or drains.
 *
 *     const cluster = new Cluster("ws://127.0.0.1:6747");
 *     console.log(await cluster.call("add", 1, 2));
 *     cluster.close();
 *
 * To check names, arguments and results at compile time, set Paths to the paths type that openapi-typescript generates.
 */
export class Cluster<Paths = Untyped> {
  // These fields are not #private, because views inherit them. Read the connection through unwrap.
  /** @internal */
  readonly connection: Connection;
  /** The options of this view's calls. */
  settings: CallOptions = {};

  /** @internal */
  get [clientMark](): true {
    return true;
  }

  /**
   * Takes the URLs of one or more nodes, as a list or separated by commas. Without URLs, it reads MPREG_URL and the
   * variables for the token and TLS from the environment or .env.
   */
  constructor(urls?: URLs, options: ClusterOptions = {}) {
    this.connection = new Connection(new Config(urls, options));
    allowProxies(this);
    pinFields(this, "connection");
  }

  /** Returns a view that shares the connection and applies options to its calls. An unknown option is a TypeError. */
  with(options: CallOptions): this {
    checkOptions("call", options, callOptionTypes);
    checkCodec(options?.codec, unwrap(this).connection.config.cbor);
    // An assignment would go to the set trap of an inherited proxy.
    const settings = { value: { ...this.settings, ...options }, writable: true, enumerable: true, configurable: true };
    return Object.defineProperty(Object.create(this) as this, "settings", settings);
  }

  /** Calls a function and returns its result. One argument may be an iterator, a stream or a Blob, which is streamed. */
  async call<T = Untyped, Name extends FunctionName<Paths> = FunctionName<Paths>>(
    fun: Name,
    ...args: ArgumentsOf<Paths, Name>
  ): Promise<ResultOf<Paths, Name, T>> {
    const request: Request = this.request();
    const { name } = request.add(fun, ...args);
    return (await this.execute(request.message()))[name] as ResultOf<Paths, Name, T>;
  }

  /** Calls a function that returns a stream, and yields its items. Leaving the loop cancels the call. */
  stream<T = Untyped, Name extends FunctionName<Paths> = FunctionName<Paths>>(
    fun: Name,
    ...args: ArgumentsOf<Paths, Name>
  ): AsyncGenerator<ItemOf<Paths, Name, T>, void> {
    const message = (): Outgoing => {
      const request: Request = this.request();
      request.add(fun, ...args);
      return request.message();
    };
    try {
      if ((args as unknown[]).some((arg) => isInput(arg) && isPushSource(arg))) holdInput(message()[inputStream]);
    } catch {
      // The first call of next reports an argument that cannot be sent.
    }
    return streamItems(unwrap(this).connection, message, this.settings) as AsyncGenerator<ItemOf<Paths, Name, T>, void>;
  }

  /** Returns an empty call graph. */
  request(): Request<Paths> {
    return new Request(this);
  }

  /** Runs a request in the form of the JSON protocol, and returns the results by name. onItem gets each rpc-item message. */
  async execute(message: WireRequest, onItem?: (message: Untyped) => void): Promise<Record<string, Untyped>> {
    const exchange = new Exchange(unwrap(this).connection, withRouting(message, this.settings), this.settings, (item) => onItem?.(item));
    return (await exchange.run()).r ?? {};
  }

  /** Provides functions to the cluster, until the worker is stopped or the client is closed. */
  offer(functions: Offers, options: { clusterId?: string } = {}): Worker {
    checkOptions("offer()", options, { clusterId: "string" });
    return new Worker(this, functions, options.clusterId ?? this.settings.clusterId);
  }

  /** Closes the connection of this client and all its views. Pending calls fail, and workers stop at once. */
  close(): void {
    unwrap(this).connection.close();
  }

  /**
   * Omits the connection, and masks the values of the headers.
   * @internal
   */
  toJSON(): object {
    const settings: Settings = { ...this.settings };
    delete settings[parentLink]; // it holds the token
    if (settings.headers) settings.headers = maskValues(settings.headers);
    return { settings };
  }

  /** @internal */
  [customInspect](_depth: number, options: object, inspect: (value: object, options: object) => string): string {
    return `Cluster ${inspect(this.toJSON(), options)}`;
  }
}
