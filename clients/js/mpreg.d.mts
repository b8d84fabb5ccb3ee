// The mpreg client for Node.js and browsers. MIT license.
// Generated from clients/js/src by "npm run build". DO NOT EDIT.
/// <reference lib="es2022" />
declare const codes: Readonly<{
  notFound: 1001;
  internal: 1002;
  failed: 1003;
  invalidRequest: 1004;
  wrongCluster: 1005;
  invalidArgument: 1006;
  deadlineExceeded: 1007;
  canceled: 1008;
  unauthenticated: 1009;
  permissionDenied: 1010;
  resourceExhausted: 1011;
  unavailable: 1012;
}>;
type Executed = "no" | "maybe" | "yes";
/** The error of a call. Applications use codes of 2000 and above. */
declare class MpregError extends Error {
  code: number;
  details: Record<string, Untyped>;
  constructor(code: number, message: string, details?: Record<string, Untyped>);
  /** Whether the function ran. If it is "no" and details.partial is not set, the call is safe to repeat. */
  get executed(): Executed;
  /**
   * Whether the call failed because of an outage. That is the code `unavailable`. A node of the previous release
   * sends `notFound` if a function's providers are down.
   */
  get unavailable(): boolean;
}
/** Thrown by a worker's function before it has done any work, to pass the call to another worker. */
declare class Busy extends MpregError {
  constructor(message?: string);
}
/** A token, optionally with its expiry as a Date or in milliseconds since 1970. The expiry of a JWT is read from it. */
type Token = string | {
  token: string;
  expires?: Date | number;
};
/** The parts of the cborg package that the client uses. */
interface CborLibrary {
  encode(value: unknown, options: Untyped): Uint8Array;
  decode(bytes: Uint8Array, options: Untyped): unknown;
  Tagged: new (tag: number, value: unknown) => unknown;
  Token: new (type: Untyped, value: unknown) => unknown;
  Type: {
    float: unknown;
  };
}
/**
 * A value that was received. Like the result of JSON.parse, it has whatever type the program claims.
 */
type Untyped = any;
type Fields = Record<string, unknown>;
interface WireError {
  code: number;
  message: string;
  details?: Fields | null;
}
interface WireCommand {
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
  optional?: {
    after_ms?: number;
    fallback?: unknown;
  };
}
/** A request of the JSON protocol, without role and u. */
interface WireRequest {
  cmds: WireCommand[];
  refs?: string;
  return?: string[];
  timeout_ms?: number;
  [field: string]: unknown;
}
/** A call that a worker receives. */
interface WireCall {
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
  /** The time that remained until the deadline when the call was sent. */
  timeout_ms?: number;
  traceparent?: string;
  headers: Record<string, string>;
  /** Undefined for an anonymous caller. */
  caller?: {
    name: string;
    claims: Record<string, string>;
  };
  /**
   * The calling service: the node that made the call, or at which a client made it. Undefined if that is the worker's own
   * node, or one that is unidentified.
   */
  sender?: string;
}
type Log = (message: string, error?: unknown) => void;
/** Certificates and keys in PEM format. */
interface TLSOptions {
  /** The CAs to trust instead of the default ones. */
  ca?: string | Uint8Array;
  /** The client certificate. */
  cert?: string | Uint8Array;
  key?: string | Uint8Array;
}
interface ClusterOptions {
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
interface ProgressEvent {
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
interface LeftOut<E = MpregError> {
  name: string;
  /** In a fan-out: the shard, the pattern or the index of the element. */
  loc?: string;
  error: E;
}
interface CallOptions {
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
/** Keyword arguments, as the last argument of a call. Values is inferred from the function that is called. */
declare class Keywords<Values extends object = object> {
  [name: string]: unknown;
  readonly [keywordTypes]: Values;
  constructor(values?: [Values][Values extends unknown ? 0 : never]);
}
declare const keywordTypes: unique symbol;
/** A command of a request. As an argument of another command, it stands for its result. */
declare class Command {
  #private;
  readonly name: string;
  readonly path: (string | number)[];
  constructor(name: string, path?: (string | number)[]);
  /**
   * Refers to a part of the result, as in field("user", "ids", 0). After each(), it refers to that part of each element.
   * For a fan-out, a path that begins with a key refers to the list of that part of each result.
   */
  field(...steps: (string | number)[]): Command;
  /** Refers to each element of a list. The command that uses it runs once per element, and returns a list. */
  each(): Command;
  /** Starts the command only when these have finished, or have used their fallbacks. It gets no data from them. */
  after(...commands: Command[]): this;
  /** Adds locs (labels) that the function must have. */
  at(...locs: (string | readonly string[])[]): this;
  /** Adds locs that are preferred, but not required. */
  prefer(...locs: (string | readonly string[])[]): this;
  /** Like at, for the loc key=value whose value is the result of source. If key is "", that is the whole loc. */
  atResult(key: string, source: Command): this;
  /**
   * Calls the function once per loc, or per match of a pattern such as "shard=*". The result is a list. A pattern needs
   * requireShards or optional.
   */
  atEach(...locs: (string | readonly string[])[]): this;
  /** Makes atEach fail unless there are at least this many shards. Pass the number of all, or a lost shard may pass. */
  requireShards(count: number): this;
  /** Runs commands with the same key on the same node. The key may be the result of another command. */
  key(key: string | number | bigint | Command): this;
  /** Uses the fallback as the result if the command fails, or takes longer than the timeout in milliseconds. */
  optional(options?: {
    timeout?: number;
    fallback?: unknown;
  }): this;
}
/** The results of a request. Call it with a command to get that command's result. */
interface Results {
  <T = Untyped>(command: Command | string): T;
  /** The optional commands that failed, and the shards that are missing. */
  readonly leftOut: LeftOut[];
  /** Returns the shard of each result of a command with atEach. */
  shards(command: Command | string): string[];
  /** Returns the shards or element indexes of a fan-out that failed or are missing. */
  missing(command: Command | string): string[];
}
/** A call graph. Each command starts as soon as the results that it uses are ready. */
declare class Request<Paths = Untyped> {
  #private;
  constructor(cluster: Cluster<Paths>);
  /** Adds a call of a function. Its arguments may contain other commands, at any depth. */
  add<Name extends FunctionName<Paths>>(fun: Name, ...args: ArgumentsOf<Paths, Name, Command>): Command;
  /** Like add, for a function that has these locs. */
  addAt<Name extends FunctionName<Paths>>(locs: string | readonly string[], fun: Name, ...args: ArgumentsOf<Paths, Name, Command>): Command;
  /** Also returns the results of these commands. By default, only those that no other command uses are returned. */
  returns(...commands: Command[]): void;
  run(): Promise<Results>;
  /** Runs the request, and yields the items of the one command whose result no other command uses. */
  stream<T = Untyped>(): AsyncGenerator<T, void>;
  /** Returns the request as the JSON protocol has it. */
  message(): WireRequest;
}
type URLs = string | URL | readonly (string | URL)[];
/** The parameter of a function that takes a stream. */
interface InputParameter {
  /** Its index among the parameters. */
  position: number;
  /** Whether it reads bytes, as chunks of type Uint8Array. Otherwise it reads values. */
  bytes?: boolean;
}
/** The value of `this` in a worker's function. */
interface CallContext extends WireCall {
  /** Aborted when the call is canceled or times out, or its connection is lost. */
  signal: AbortSignal;
  /** Makes calls on behalf of the caller, with its identity, headers, trace and deadline. */
  cluster: Cluster;
}
/** Keyword arguments arrive as a last argument. A generator returns a stream. */
type WorkerFunction = (this: CallContext, ...args: Untyped[]) => unknown;
interface Offer {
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
  schema?: {
    params?: readonly object[];
    variadic?: boolean;
    keywords?: object | null;
    result?: object | null;
    stream?: boolean;
  };
  /** The signature for people to read, such as "(text: string) => number". */
  signature?: string;
  /** "cbor" receives bytes and times with their types from every caller that sends CBOR, including Go and HTTP clients. */
  codec?: "json" | "cbor";
}
/** Functions by name. A list registers one name with several sets of locs. */
type Offers = Readonly<Record<string, WorkerFunction | Offer | readonly (WorkerFunction | Offer)[]>>;
/** The functions of one call of Cluster.offer. */
declare class Worker {
  #private;
  /**
   * Resolves when the functions are first registered. Rejects if a node refuses them, a module cannot be
   * loaded, or the client is closed. After stop, it may never settle.
   */
  readonly ready: Promise<void>;
  /**
   * Unregisters the functions and waits for their running calls. Calls that have not started go to other workers.
   * Fan-outs report a shard that no other worker provides as missing, unless retire is set.
   */
  stop(options?: {
    retire?: boolean;
  }): Promise<void>;
}
/**
 * A client of a cluster. It connects on first use, and moves to another node when its node is lost or drains.
 *
 *     const cluster = new Cluster("ws://127.0.0.1:6747");
 *     console.log(await cluster.call("add", 1, 2));
 *     cluster.close();
 *
 * To check names, arguments and results at compile time, set Paths to the paths type that openapi-typescript generates.
 */
declare class Cluster<Paths = Untyped> {
  /** The options of this view's calls. */
  settings: CallOptions;
  /**
   * Takes the URLs of one or more nodes, as a list or separated by commas. Without URLs, it reads MPREG_URL and the
   * variables for the token and TLS from the environment or .env.
   */
  constructor(urls?: URLs, options?: ClusterOptions);
  /** Returns a view that shares the connection and applies options to its calls. An unknown option is a TypeError. */
  with(options: CallOptions): this;
  /** Calls a function and returns its result. One argument may be an iterator, a stream or a Blob, which is streamed. */
  call<T = Untyped, Name extends FunctionName<Paths> = FunctionName<Paths>>(fun: Name, ...args: ArgumentsOf<Paths, Name>): Promise<ResultOf<Paths, Name, T>>;
  /** Calls a function that returns a stream, and yields its items. Leaving the loop cancels the call. */
  stream<T = Untyped, Name extends FunctionName<Paths> = FunctionName<Paths>>(fun: Name, ...args: ArgumentsOf<Paths, Name>): AsyncGenerator<ItemOf<Paths, Name, T>, void>;
  /** Returns an empty call graph. */
  request(): Request<Paths>;
  /** Runs a request in the form of the JSON protocol, and returns the results by name. onItem gets each rpc-item message. */
  execute(message: WireRequest, onItem?: (message: Untyped) => void): Promise<Record<string, Untyped>>;
  /** Provides functions to the cluster, until the worker is stopped or the client is closed. */
  offer(functions: Offers, options?: {
    clusterId?: string;
  }): Worker;
  /** Closes the connection of this client and all its views. Pending calls fail, and workers stop at once. */
  close(): void;
}
export { Busy, Cluster, codes, Command, Keywords, MpregError, Request };
export type { CallContext, CallOptions, ClusterOptions, LeftOut, Offer, ProgressEvent, Results, Token, Worker };
/** The functions of a cluster. */
type FunctionName<Paths> = unknown extends Paths ? string : keyof Routes<Paths> & string;
/** The arguments of a function. Placeholder may stand for any value in them. */
type ArgumentsOf<Paths, Name, Placeholder = never> = unknown extends Paths ? unknown[] : Extract<ArgumentForms<BodyOf<RouteOf<Paths, Name>>, Placeholder, UploadOf<RouteOf<Paths, Name>>>, unknown[]>;
/** The result of a function, or Stated for a client without types. */
type ResultOf<Paths, Name, Stated> = unknown extends Paths ? Stated : ResponseOf<RouteOf<Paths, Name>> extends {
  "application/json": infer Result;
} ? Result : never;
/** An item of a function's stream. A single result is the only item. */
type ItemOf<Paths, Name, Stated> = unknown extends Paths ? Stated : ResponseOf<RouteOf<Paths, Name>> extends {
  "application/x-ndjson": infer Item;
} ? Item : ResultOf<Paths, Name, Stated>;
type Routes<Paths> = {
  [Path in keyof Paths as Path extends `/call/${infer Name}` ? Unescaped<Name> : never]: Paths[Path];
};
type RouteOf<Paths, Name> = Routes<Paths>[Name & keyof Routes<Paths>];
/** Types cannot decode UTF-8, so a name that is not ASCII becomes never. */
type Unescaped<Text> = Text extends `${infer Before}%${infer High}${infer Low}${infer After}` ? `${Before}${PathEscapes[`${High}${Low}` & keyof PathEscapes]}${Unescaped<After> & string}` : Text;
interface PathEscapes {
  "20": " ";
  "21": "!";
  "22": '"';
  "23": "#";
  "25": "%";
  "27": "'";
  "28": "(";
  "29": ")";
  "2A": "*";
  "2C": ",";
  "2F": "/";
  "3B": ";";
  "3C": "<";
  "3E": ">";
  "3F": "?";
  "5B": "[";
  "5C": "\\";
  "5D": "]";
  "5E": "^";
  "60": "`";
  "7B": "{";
  "7C": "|";
  "7D": "}";
}
type BodyOf<Route> = Route extends {
  post: {
    requestBody?: {
      content: {
        "application/json": infer Body;
      };
    };
  };
} ? Body : never;
type ResponseOf<Route> = Route extends {
  post: {
    responses: {
      200: {
        content: infer Content;
      };
    };
  };
} ? Content : never;
/** What a function's input stream accepts, or never if it has none. */
type UploadOf<Route> = Route extends {
  put: {
    requestBody?: {
      content: infer Content;
    };
  };
} ? (Content extends {
  "application/x-ndjson": infer Item;
} ? StreamOf<Sendable<Item, never>> : never) | (Content extends {
  "application/octet-stream": unknown;
} ? StreamOf<SendableBytes> | SendableBytes | {
  stream(): unknown;
} : never) : never;
type StreamOf<Item> = AsyncIterable<Item> | Iterator<Item> | {
  getReader(): unknown;
};
type SendableBytes = ArrayBuffer | ArrayBufferView;
/** A body is a union of lists, for positional arguments, and of objects, for keywords. */
type ArgumentForms<Body, Placeholder, Upload, List = Extract<Body, unknown[]>, Named = Exclude<Body, unknown[]>> = (true extends NeedsNoKeyword<List, Named> ? Positional<List, Placeholder, Upload> : never) | WithFields<List, Placeholder, Upload> | (Named extends object ? [Keywords<Sendable<Named, Placeholder> & object>] | Mixed<Prefixes<List>, List, Named, Placeholder, Upload> : never);
type Mixed<Given, List, Named, Placeholder, Upload> = Given extends unknown[] ? [...Positional<Given, Placeholder, Upload>, Keywords<Sendable<StillNeeded<Named, Given, List>, Placeholder> & object>] : never;
/** Includes true if some list of arguments is enough. The fields of a Go function's only parameter are no further ones. */
type NeedsNoKeyword<List, Named, Lists = List> = [Named] extends [never] ? true : Named extends unknown ? List extends [Named] ? true : number extends (List & unknown[])["length"] ? true : IsOptional<StillNeeded<Named, List, Lists>> : never;
type IsOptional<T> = T extends unknown ? ([RequiredKeys<T>] extends [never] ? true : false) : never;
/**
 * The keywords after the arguments Given, of which each supplies a required one until they make up a whole list. The
 * document does not say which, so this is the union of all choices.
 */
type StillNeeded<Named, Given, List, Supplied extends PropertyKey = never, Taken extends unknown[] = []> = Given extends [infer First, ...infer Rest] ? Taken["length"] extends (List & unknown[])["length"] ? Without<Named, Supplied> : [Exclude<RequiredKeys<Named>, Supplied>] extends [never] ? Without<Named, Supplied> : {
  [Key in Exclude<RequiredKeys<Named>, Supplied>]: StillNeeded<Named, Rest, List, Supplied | Key, [...Taken, First]>;
}[Exclude<RequiredKeys<Named>, Supplied>] : Without<Named, Supplied>;
type RequiredKeys<T> = keyof {
  [Key in keyof T as Partial<Pick<T, Key>> extends Pick<T, Key> ? never : Key]: unknown;
};
type Without<T, Optional> = {
  [Key in keyof T as Exclude<Key, Optional>]: T[Key];
} & Partial<T> extends infer Both ? {
  [Key in keyof Both]: Both[Key];
} : never;
/** The document does not say which parameter takes an input stream. It is a list or, for a worker's bytes, a string. */
type Positional<List, Placeholder, Upload> = Extract<{
  [I in keyof List]: Sendable<List[I], Placeholder> | UploadFor<List[I], Upload>;
}, unknown[]>;
type UploadFor<Param, Upload> = Param extends unknown[] ? Upload : string extends Param ? (ArrayBuffer extends Upload ? Upload : never) : never;
/** The fields of a last struct can be keywords, and it can be left out if they all can. */
type WithFields<List, Placeholder, Upload> = List extends [...infer Rest, infer Last] ? Last extends unknown[] ? never : Last extends object ? [...Positional<Rest, Placeholder, Upload>, Keywords<Sendable<Last, Placeholder> & object>] | (Partial<Last> extends Last ? Positional<Rest, Placeholder, Upload> : never) : never : never;
type Prefixes<List> = List extends [infer First, ...infer Rest] ? [First] | [First, ...Prefixes<Rest>] : never;
/** The values whose JSON form has the type T. */
type Sendable<T, Placeholder> = Placeholder | (T extends string ? T | (string extends T ? Date | SendableBytes : never) : T extends number ? T | (number extends T ? bigint : never) : T extends unknown[] ? {
  readonly [I in keyof T]: Sendable<T[I], Placeholder>;
} | (number[] extends T ? ArrayBufferView : never) : T extends object ? {
  [Key in keyof T]: Sendable<T[Key], Placeholder>;
} : T);
