import { codes, fromWire, messageOf, notExecuted } from "./errors.js";
import { Exchange } from "./exchange.js";
import { checkOptions } from "./options.js";
import { allowProxies, unwrap } from "./proxies.js";
import { streamItems } from "./stream.js";
import { holdInput, inputStream, isInput } from "./upload.js";
import { normalize, pointerTo, setOwn, unsendable } from "./values.js";
import type { Cluster } from "./cluster.js";
import type { Outgoing } from "./exchange.js";
import type { CallOptions, LeftOut } from "./options.js";
import type { Fields, Incoming, Untyped, WireCommand, WireRequest } from "./protocol.js";
import type { ArgumentsOf, FunctionName } from "./typed.js";
import type { Path, Stream } from "./values.js";

/** Keyword arguments, as the last argument of a call. Values is inferred from the function that is called. */
export class Keywords<Values extends object = object> {
  [name: string]: unknown;
  declare readonly [keywordTypes]: Values;

  // The index keeps Values from being inferred from the argument, which would accept a misspelled name.
  constructor(values: [Values][Values extends unknown ? 0 : never] = {} as Values) {
    for (const [name, value] of Object.entries(values)) setOwn(this, name, value);
  }
}

declare const keywordTypes: unique symbol;

/** A command of a request. As an argument of another command, it stands for its result. */
export class Command {
  readonly name: string;
  readonly path: (string | number)[];
  #request?: Request;
  #wire?: WireCommand;
  #item: Path = []; // the path within each element of the list
  #each = false; // whether a command that takes this runs once per element

  constructor(name: string, path: (string | number)[] = []) {
    this.name = name;
    this.path = path;
    allowProxies(this);
  }

  /** @internal */
  static create(request: Request, wire: WireCommand, args: unknown[], kwargs: unknown): Command {
    const command = new Command(wire.name);
    command.#request = request;
    command.#wire = wire;
    wire.args = command.#withReferences(args, "args") as unknown[];
    wire.kwargs = kwargs ? (command.#withReferences(kwargs, "kwargs") as Fields) : {};
    return command;
  }

  /** @internal */
  static select(command: Command, result: unknown): unknown {
    const part = (command.path ?? []).reduce(partOf, result);
    const item = command instanceof Command ? unwrap(command).#item : [];
    return item.length > 0 && Array.isArray(part) ? part.map((element) => item.reduce<unknown>(partOf, element)) : part;
  }

  /**
   * Refers to a part of the result, as in field("user", "ids", 0). After each(), it refers to that part of each element.
   * For a fan-out, a path that begins with a key refers to the list of that part of each result.
   */
  field(...steps: (string | number)[]): Command {
    const self = unwrap(this);
    const merges = (self.#wire?.at_each ?? self.#wire?.for_each) && typeof steps[0] === "string" && /\D/.test(steps[0]);
    if (self.#each || self.#item.length > 0 || merges) return self.#reference(this.path, [...self.#item, ...steps], self.#each);
    return self.#reference([...this.path, ...steps], [], false);
  }

  /** Refers to each element of a list. The command that uses it runs once per element, and returns a list. */
  each(): Command {
    const self = unwrap(this);
    if (self.#each && self.#item.length > 0) throw new TypeError("a command can map over only one list");
    return self.#reference(this.path, self.#item, true);
  }

  /** Starts the command only when these have finished, or have used their fallbacks. It gets no data from them. */
  after(...commands: Command[]): this {
    const wire = unwrap(this).#own();
    for (const command of commands) {
      if (!(command instanceof Command)) throw new TypeError("after() takes commands");
      unwrap(this).#checkRequest(unwrap(command));
    }
    if (commands.length > 0) wire.after = [...(wire.after ?? []), ...commands.map(({ name }) => name)];
    return this;
  }

  /** Adds locs (labels) that the function must have. */
  at(...locs: (string | readonly string[])[]): this {
    return unwrap(this).#addLocs("locs", locs);
  }

  /** Adds locs that are preferred, but not required. */
  prefer(...locs: (string | readonly string[])[]): this {
    return unwrap(this).#addLocs("prefer", locs);
  }

  /** Like at, for the loc key=value whose value is the result of source. If key is "", that is the whole loc. */
  atResult(key: string, source: Command): this {
    if (typeof key !== "string" || !(source instanceof Command)) throw new TypeError("atResult() takes a key and a command");
    unwrap(this).#withReferences(key === "" ? source : { [key]: source }, "at");
    return this;
  }

  /**
   * Calls the function once per loc, or per match of a pattern such as "shard=*". The result is a list. A pattern needs
   * requireShards or optional.
   */
  atEach(...locs: (string | readonly string[])[]): this {
    if (locs.flat().length === 0) throw new TypeError("atEach() needs at least one loc");
    return unwrap(this).#addLocs("at_each", locs);
  }

  /** Makes atEach fail unless there are at least this many shards. Pass the number of all, or a lost shard may pass. */
  requireShards(count: number): this {
    unwrap(this).#own().require_shards = count;
    return this;
  }

  /** Runs commands with the same key on the same node. The key may be the result of another command. */
  key(key: string | number | bigint | Command): this {
    const wire = unwrap(this).#own();
    if (key == null) throw new TypeError("key() needs a string, a number or a command");
    delete wire.refs?.["/key"];
    wire.for_each = wire.for_each?.filter((pointer) => pointer !== "/key");
    if (wire.for_each?.length === 0) wire.for_each = undefined;
    delete wire.item_paths?.["/key"];
    wire.key = (unwrap(this).#withReferences(key, "key") as WireCommand["key"]) ?? undefined;
    return this;
  }

  /** Uses the fallback as the result if the command fails, or takes longer than the timeout in milliseconds. */
  optional(options: { timeout?: number; fallback?: unknown } = {}): this {
    const { fallback, ...others } = options;
    checkOptions("optional()", others, { timeout: "number", fallback: "any" });
    unwrap(this).#own().optional = { after_ms: options.timeout, fallback: snapshot(fallback, "fallback", () => {
      throw new TypeError("a fallback cannot refer to a command");
    }) };
    return this;
  }

  #reference(path: Path, item: Path, each: boolean): Command {
    const reference = new Command(this.name, path);
    reference.#request = this.#request;
    reference.#item = item;
    reference.#each = each;
    return reference;
  }

  #checkRequest(other: Command): void {
    if (other.#request && other.#request !== this.#request) throw new TypeError(`command "${other.name}" belongs to another request`);
  }

  #own(): WireCommand {
    if (!this.#wire) throw new TypeError("options belong on the command that add() returned");
    return this.#wire;
  }

  #addLocs(field: "locs" | "prefer" | "at_each", locs: (string | readonly string[])[]): this {
    const wire = this.#own();
    wire[field] = [...(wire[field] ?? []), ...locs.flat()];
    return this;
  }

  /** Returns a copy of a value with null in place of each command, and records those positions. */
  #withReferences(value: unknown, field: string): unknown {
    const wire = this.#own();
    return snapshot(value, field, (source, path) => {
      this.#checkRequest(source);
      const pointer = pointerTo(path);
      if (field === "at" && wire.refs?.[pointer]) throw new TypeError("the command already takes a loc with that key from a result");
      (wire.refs ??= {})[pointer] = [source.name, ...source.path];
      if (source.#each) (wire.for_each ??= []).push(pointer);
      if (source.#item.length > 0) (wire.item_paths ??= {})[pointer] = source.#item;
    });
  }
}

/** Copies an argument, so that the program can change it while the request waits for a link or is retried. */
function snapshot(value: unknown, field: string, onReference: (source: Command, path: Path) => void): unknown {
  const isReference = (part: object, path: Path) => {
    if (part instanceof Request) throw unsendable("a request", path, "; pass one of its commands");
    if (part instanceof Command) onReference(unwrap(part), path);
    return part instanceof Command;
  };
  try {
    return normalize(value, [field], { copyBuffers: true, isReference });
  } catch (error) {
    throw notExecuted(codes.invalidArgument, messageOf(error));
  }
}

/** The results of a request. Call it with a command to get that command's result. */
export interface Results {
  <T = Untyped>(command: Command | string): T;
  /** The optional commands that failed, and the shards that are missing. */
  readonly leftOut: LeftOut[];
  /** Returns the shard of each result of a command with atEach. */
  shards(command: Command | string): string[];
  /** Returns the shards or element indexes of a fan-out that failed or are missing. */
  missing(command: Command | string): string[];
}

function resultsOf({ r, left_out, shards }: Incoming): Results {
  const nameOf = (command: Command | string) => (typeof command === "string" ? command : command.name);
  const own = <T,>(values: Record<string, T> | null | undefined, command: Command | string) =>
    values && Object.hasOwn(values, nameOf(command)) ? values[nameOf(command)] : undefined;
  const leftOut = (left_out ?? []).map((part) => ({ ...part, error: fromWire(part.error) }));
  const result = (command: Command | string) => (typeof command === "string" ? own(r, command) : Command.select(command, own(r, command)));
  return Object.assign(<T,>(command: Command | string) => result(command) as T, {
    leftOut,
    shards: (command: Command | string) => own(shards, command) ?? [],
    missing: (command: Command | string) => leftOut.flatMap(({ name, loc }) => (name === nameOf(command) && loc !== undefined ? [loc] : [])),
  });
}

/** Returns a field or element of a result, or undefined. */
function partOf(value: unknown, step: string | number): unknown {
  if (value instanceof Map) return value.get(step);
  return typeof value === "object" && value !== null && Object.hasOwn(value, step) ? (value as Fields)[step] : undefined;
}

const maxNamePrefix = 240; // leaves room for a number in the 256 characters of a name

/** A call graph. Each command starts as soon as the results that it uses are ready. */
export class Request<Paths = Untyped> {
  readonly #cluster: Cluster;
  readonly #commands: WireCommand[] = [];
  readonly #names = new Set<string>();
  readonly #returned: string[] = [];
  #input?: Stream | Blob;

  constructor(cluster: Cluster<Paths>) {
    this.#cluster = cluster;
    allowProxies(this);
  }

  /** Adds a call of a function. Its arguments may contain other commands, at any depth. */
  add<Name extends FunctionName<Paths>>(fun: Name, ...args: ArgumentsOf<Paths, Name, Command>): Command {
    return unwrap(this).#add([], fun, args);
  }

  /** Like add, for a function that has these locs. */
  addAt<Name extends FunctionName<Paths>>(locs: string | readonly string[], fun: Name, ...args: ArgumentsOf<Paths, Name, Command>): Command {
    return unwrap(this).#add(locs, fun, args);
  }

  /** Also returns the results of these commands. By default, only those that no other command uses are returned. */
  returns(...commands: Command[]): void {
    for (const { name } of commands) unwrap(this).#returned.push(name);
  }

  async run(): Promise<Results> {
    const cluster = unwrap(this).#cluster;
    return resultsOf(await new Exchange(unwrap(cluster).connection, this.message(), cluster.settings).run());
  }

  /** Runs the request, and yields the items of the one command whose result no other command uses. */
  stream<T = Untyped>(): AsyncGenerator<T, void> {
    const cluster = unwrap(this).#cluster;
    const message: Outgoing = this.message();
    holdInput(message[inputStream]);
    return streamItems(unwrap(cluster).connection, () => message, cluster.settings) as AsyncGenerator<T, void>;
  }

  /** Returns the request as the JSON protocol has it. */
  message(): WireRequest {
    return unwrap(this).#message();
  }

  #message(): WireRequest {
    const cmds = this.#commands.slice();
    const message: Outgoing = { cmds, refs: cmds.some(needsStrict) ? "strict" : "explicit", return: this.#returned.slice() };
    if (this.#input) {
      if (cmds.length > 1 || cmds[0]?.at_each || cmds[0]?.optional) {
        throw notExecuted(codes.invalidArgument, "an input stream needs a single call; in a call graph or a fan-out, pass a list or bytes");
      }
      message[inputStream] = this.#input;
    }
    return withRouting(message, this.#cluster.settings);
  }

  #add(locs: string | readonly string[], fun: string, args: unknown[]): Command {
    if (typeof fun !== "string") throw notExecuted(codes.invalidRequest, `the function name must be a string, not ${typeof fun}`);
    let name = fun;
    for (let n = this.#commands.length; this.#names.has(name); n++) name = `${[...fun].slice(0, maxNamePrefix).join("")} ${n}`;
    const wire: WireCommand = { name, fun, refs: {}, locs: ([] as string[]).concat(this.#cluster.settings.at ?? [], locs) };
    const kwargs = args.at(-1) instanceof Keywords ? args.pop() : undefined;
    const position = args.findIndex(isInput); // any other stream is rejected as a value
    const [input] = position < 0 ? [] : args.splice(position, 1, null);
    const command = Command.create(this, wire, args, kwargs);
    if (input) {
      wire.input = position;
      this.#input = input as Stream | Blob;
    }
    this.#names.add(name);
    this.#commands.push(wire);
    return command;
  }
}

// Only requests that need strict mode use it, because it rejects the fields that a program may add to message().
function needsStrict(command: WireCommand): boolean {
  const { key, prefer, at_each, require_shards, for_each, optional, input, after, refs } = command;
  return (key ?? prefer ?? at_each ?? require_shards ?? for_each ?? optional ?? input ?? after ?? refs?.["/key"]) !== undefined;
}

/** Applies the settings key and prefer to the commands that have none of their own. */
export function withRouting(request: WireRequest, { key, prefer }: CallOptions): WireRequest {
  const preferred = prefer == null || prefer.length === 0 ? undefined : [prefer].flat();
  if (key == null && !preferred) return request;
  if (!request.refs) throw new TypeError('the options key and prefer need a request with "refs": "explicit"');
  const cmds = request.cmds.map((command) => ({
    ...command,
    key: command.refs?.["/key"] ? undefined : (command.key ?? key),
    prefer: command.prefer ?? preferred,
  }));
  return { ...request, cmds, refs: "strict" };
}
