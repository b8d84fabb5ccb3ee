import type { CborLibrary } from "./cbor.js";
import type { Token } from "./credentials.js";
import type { MpregError } from "./errors.js";
import type { WireError } from "./protocol.js";

export type Log = (message: string, error?: unknown) => void;

/** Certificates and keys in PEM format. */
export interface TLSOptions {
  /** The CAs to trust instead of the default ones. */
  ca?: string | Uint8Array;
  /** The client certificate. */
  cert?: string | Uint8Array;
  key?: string | Uint8Array;
}

export interface ClusterOptions {
  /** A token, or a function that returns one for each connection, before it expires and after it was rejected. */
  token?: string | (() => Token | Promise<Token>);
  /** A file whose first line is the token. It is read again when the token changes. Not in browsers. */
  tokenFile?: string;
  /** Not in browsers. */
  tls?: TLSOptions;
  /** The cborg module. With it, bytes, typed arrays, Dates and Sets travel in binary and keep their types. */
  cbor?: CborLibrary;
  /** The time in milliseconds to connect to a node and authenticate. The default is 10,000. */
  connectTimeout?: number;
  /** The time in milliseconds after which a silent connection counts as lost. The default is 25,000; 0 means never. */
  keepalive?: number;
  /** Receives the failures that no caller sees. The default is console.error. */
  log?: Log;
}

/** The start or the end of a command. */
export interface ProgressEvent {
  name: string;
  fun: string;
  /** "started", "finished" or "failed". Later versions may add others. */
  what: string;
  node?: string;
  t_ms: number;
  duration_ms?: number;
  bytes?: number;
  error?: WireError;
}

/** An optional command that failed, or a shard that is missing. */
export interface LeftOut<E = MpregError> {
  name: string;
  /** In a fan-out: the shard, the pattern or the index of the element. */
  loc?: string;
  error: E;
}

export interface CallOptions {
  /** Locs (labels) that the function must have. */
  at?: string | readonly string[];
  /** Locs that are preferred, but not required. */
  prefer?: string | readonly string[];
  /** Calls with the same key run on the same node. */
  key?: string | number | bigint;
  /** The ID or name of the node that must run the call. */
  node?: string;
  /** The time in milliseconds for the whole call, including connecting and retries. */
  timeout?: number;
  /** Cancels the call, which then rejects with the signal's reason. */
  signal?: AbortSignal;
  /** Wait for a connection and for a provider of the function, instead of failing. */
  wait?: boolean;
  /** Allow a retry of a request that may have run. */
  idempotent?: boolean;
  /** Start a second attempt of an idempotent function after this many milliseconds, or with true, when it is unusually slow. */
  hedge?: boolean | number;
  headers?: Readonly<Record<string, string>>;
  /** A node of any other cluster rejects the call. */
  clusterId?: string;
  /** The W3C trace context, or a function that returns the current one. */
  traceparent?: string | (() => string | undefined);
  /** "cbor" asks for results in CBOR even if no argument needs it. "json" rules CBOR out. */
  codec?: "json" | "cbor";
  onEvent?: (event: ProgressEvent) => unknown;
  onLeftOut?: (parts: LeftOut<WireError>[]) => unknown;
  /** The ID of the worker's call that this one is nested in. It is already set in this.cluster. */
  onBehalfOf?: string;
}

/** The types that each option accepts. */
export type OptionTypes<Options> = Record<keyof Options, string>;

export const clusterOptionTypes: OptionTypes<ClusterOptions> = {
  token: "string or function", tokenFile: "string", tls: "object", cbor: "object",
  connectTimeout: "number", keepalive: "number", log: "function",
};

export const tlsOptionTypes: OptionTypes<TLSOptions> = { ca: "string or object", cert: "string or object", key: "string or object" };

export const callOptionTypes: OptionTypes<CallOptions> = {
  at: "string or array", prefer: "string or array", key: "string or number or bigint", node: "string",
  timeout: "number", signal: "object", wait: "boolean", idempotent: "boolean or number", hedge: "boolean or number",
  headers: "object", clusterId: "string", traceparent: "string or function", codec: "string",
  onEvent: "function", onLeftOut: "function", onBehalfOf: "string",
};

/** Throws a TypeError for an unknown option or a value of the wrong type. Undefined and null mean unset. */
export function checkOptions(what: string, options: object | undefined, types: Record<string, string>): void {
  if (options == null) return;
  if (typeof options !== "object") throw new TypeError(`${what} options must be an object`);
  for (const [name, value] of Object.entries(options)) {
    if (value == null) continue;
    const expected = Object.hasOwn(types, name) ? types[name] : undefined;
    if (!expected) throw new TypeError(`unknown ${what} option "${name}"; the options are ${Object.keys(types).join(", ")}`);
    if (value === false && expected === "function") continue; // as in onEvent: verbose && print
    const type = Array.isArray(value) ? "array" : typeof value;
    if (!expected.includes(type)) throw new TypeError(`${what} option "${name}" must be of type ${expected}, not ${type}`);
  }
}

export function checkCodec(codec: string | undefined, library: CborLibrary | undefined): void {
  if (codec === "cbor" && !library) throw new TypeError('codec "cbor" needs the cbor option of the Cluster');
  if (codec != null && codec !== "cbor" && codec !== "json") throw new TypeError(`codec must be "json" or "cbor", not "${codec}"`);
}
