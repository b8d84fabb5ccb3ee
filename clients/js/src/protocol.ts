// The messages of the JSON protocol, which docs/protocol/json.md and workers.md specify.

/**
 * A value that was received. Like the result of JSON.parse, it has whatever type the program claims.
 */
// eslint-disable-next-line @typescript-eslint/no-explicit-any
export type Untyped = any;

export type Fields = Record<string, unknown>;

/** What an item of an input stream costs besides its size, in bytes of credit. */
export const inputOverhead = 64;

export interface WireError {
  code: number;
  message: string;
  details?: Fields | null;
}

export interface WireCommand {
  name: string;
  fun: string;
  args?: unknown[];
  kwargs?: Fields;
  locs?: string[];
  refs?: Record<string, (string | number)[]>;
  prefer?: string[];
  key?: string | number | bigint | null;
  at_each?: string[];
  require_shards?: number;
  for_each?: string[];
  item_paths?: Record<string, (string | number)[]>;
  after?: string[];
  optional?: { after_ms?: number; fallback?: unknown };
  /** @internal */
  input?: number;
}

/** A request of the JSON protocol, without role and u. */
export interface WireRequest {
  cmds: WireCommand[];
  refs?: string;
  return?: string[];
  timeout_ms?: number;
  [field: string]: unknown;
}

/** Any message from a node. Its role determines which fields it has. */
export interface Incoming {
  role: string;
  u: string;
  r?: Fields | null;
  error?: WireError | null;
  left_out?: { name: string; loc?: string; error: WireError }[];
  shards?: Record<string, string[]>;
  item?: unknown;
  items?: number;
  n?: number;
  bytes?: number;
  message_bytes?: number;
  home?: string;
  condition?: string;
  dials?: number;
  cbor?: [pointer: string, length: number][];
  /** Set locally if an attachment could not be decoded. */
  undecodable?: string;
}

/** A call that a worker receives. */
export interface WireCall {
  u: string;
  /** The name of the function. */
  command: string;
  args: Untyped[];
  kwargs: Record<string, Untyped>;
  /** The locs that the caller asked for. */
  locs: string[];
  /** The locs of the registration that was called. */
  offer_locs?: string[];
  /** In a fan-out over locs, the loc that this call is for. */
  shard?: string;
  stream?: boolean;
  window?: number;
  /** @internal */
  window_bytes?: number;
  /** @internal */
  input?: number;
  /** The time that remained until the deadline when the call was sent. */
  timeout_ms?: number;
  traceparent?: string;
  headers: Record<string, string>;
  /** Undefined for an anonymous caller. */
  caller?: { name: string; claims: Record<string, string> };
  /**
   * The calling service: the node that made the call, or at which a client made it. Undefined if that is the worker's own
   * node, or one that is unidentified.
   */
  sender?: string;
}
