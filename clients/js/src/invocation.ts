import { codes, messageOf, MpregError, unencodableResult } from "./errors.js";
import { nextTurn, onAbort } from "./events.js";
import { parentLink } from "./exchange.js";
import { Input } from "./input.js";
import { encodeMessage } from "./messages.js";
import { errorKind, PrintableCall, withErrorType } from "./printing.js";
import { ItemSender } from "./sender.js";
import { Source } from "./source.js";
import { inputEnded, isStream, normalize } from "./values.js";
import type { Settings } from "./exchange.js";
import type { Link } from "./link.js";
import type { Encoded } from "./messages.js";
import type { Fields, Incoming, WireCall } from "./protocol.js";
import type { Session } from "./registry.js";
import type { Stream } from "./values.js";
import type { Amount } from "./window.js";
import type { CallContext, Registration } from "./worker.js";

const firstApplicationCode = 2000;
const itemsPerTurn = 4096; // of a generator, before the event loop gets a turn to receive a cancellation
const maxCollectedItems = 32 << 20; // more do not fit in a message

/**
 * Enforces maxConcurrent. The node does too, but it does not count the calls of other links. The node's own limit
 * bounds the queue.
 */
export class Slots {
  #free: number;
  #closed = false;
  readonly #queue = new Set<(acquired: boolean) => void>();

  constructor(limit: number) {
    this.#free = limit || Infinity;
  }

  tryAcquire(): boolean {
    if (this.#closed || this.#free <= 0) return false;
    this.#free--;
    return true;
  }

  /** Waits for a slot after tryAcquire has failed. Returns false if the signal or close ends the wait. */
  wait(signal: AbortSignal): Promise<boolean> {
    return new Promise((resolve) => {
      if (this.#closed) return resolve(false);
      const finish = (acquired: boolean) => {
        this.#queue.delete(finish);
        unsubscribe();
        resolve(acquired);
      };
      const unsubscribe = onAbort(signal, () => finish(false));
      this.#queue.add(finish);
    });
  }

  release(): void {
    const [next] = this.#queue;
    if (next) next(true);
    else this.#free++;
  }

  close(): void {
    this.#closed = true;
    for (const finish of this.#queue) finish(false);
  }
}

/** Responds to a call whose function has not started. */
export function decline(link: Link, u: string, code: number, message: string): void {
  link.send(JSON.stringify({ role: "internal-answer", u, executed: "no", error: { code, message } }));
}

/** One call of a worker's function. It gets exactly one final response, when the function has ended. */
export class Invocation {
  /** Resolves when the function has ended. */
  readonly finished: Promise<void>;
  readonly #session: Session;
  readonly #registration: Registration;
  readonly #call: WireCall;
  readonly #canceled = new AbortController();
  readonly #sender?: ItemSender; // if the caller wants a stream
  readonly #input?: Input;
  #yielded = 0;

  /** Starts a call, or declines it if its arguments do not fit the function's input. */
  static start(session: Session, registration: Registration, call: WireCall): void {
    let input: Input | undefined;
    try {
      // A function with the same name and locs may just have replaced the one that the node chose.
      if (call.input != null && call.input !== registration.input?.position) throw new Error(`argument ${call.input} cannot be a stream`);
      input = registration.input && new Input(session.link, call, registration.input);
    } catch (error) {
      return decline(session.link, call.u, codes.invalidArgument, messageOf(error));
    }
    new Invocation(session, registration, call, input);
  }

  private constructor(session: Session, registration: Registration, call: WireCall, input: Input | undefined) {
    this.#session = session;
    this.#registration = registration;
    this.#call = call;
    this.#input = input;
    if (call.stream) {
      const credit = { items: call.window!, bytes: call.window_bytes! }; // a worker with adaptive_window gets both
      this.#sender = new ItemSender(session.link, credit, this.#canceled.signal);
    }
    session.link.hold();
    session.calls.set(call.u, this);
    registration.worker.calls.add(this);
    // The function starts in a microtask, so that this field is set if it stops its own worker.
    this.finished = Promise.resolve().then(() => this.#run());
  }

  /** Resolves when no caller waits for a response any longer. */
  get settled(): Promise<void> {
    const { signal } = this.#canceled;
    return signal.aborted ? Promise.resolve() : Promise.race([this.finished, new Promise<void>((resolve) => onAbort(signal, resolve))]);
  }

  cancel(): void {
    this.#canceled.abort();
    this.#input?.close(this.#canceled.signal.reason);
  }

  receiveInput(message: Incoming, size: number): void {
    this.#input?.receive(message, size);
  }

  acknowledge(grant: Amount): void {
    this.#sender?.grant(grant);
  }

  async #run(): Promise<void> {
    const { link, calls } = this.#session;
    const { slots, worker } = this.#registration;
    const { signal } = this.#canceled;
    if (!signal.aborted && (slots.tryAcquire() || (await slots.wait(signal)))) {
      try {
        const response = await this.#execute();
        if (this.#input?.failure) throw this.#input.failure.error;
        link.send(this.#encode(response));
      } catch (error) {
        link.send(this.#encodeFailure(error));
      }
      this.#input?.close(new MpregError(codes.canceled, inputEnded));
      slots.release();
    } else if (signal.aborted) {
      decline(link, this.#call.u, codes.canceled, "the call was canceled");
    } else {
      decline(link, this.#call.u, codes.unavailable, "the worker is stopping");
    }
    calls.delete(this.#call.u);
    worker.calls.delete(this);
    link.release();
  }

  /** Runs the function, and returns the fields of its final response. */
  async #execute(): Promise<Fields> {
    const { run, worker, input } = this.#registration;
    const { u, kwargs } = this.#call;
    const args: unknown[] = [...(this.#call.args as unknown[])];
    if (input) args[input.position] = this.#input?.iterable();
    if (Object.keys(kwargs).length > 0) args.push(kwargs);
    const nested: Settings = { onBehalfOf: u, [parentLink]: () => this.#session.link };
    const context: CallContext = Object.assign(new PrintableCall(), this.#call, { signal: this.#canceled.signal, cluster: worker.cluster.with(nested) });
    const result = await run.apply(context, args);
    if (isStream(result)) return this.#consume(result);
    context.signal.throwIfAborted(); // nobody needs the result
    return { answer: result ?? null };
  }

  /** Sends the items of a stream and closes it. A cancellation closes it at once, because no further item may come. */
  async #consume(stream: Stream): Promise<Fields> {
    const source = new Source(stream);
    const close = () => source.close().catch((error) => this.#log(error));
    const { signal } = this.#canceled;
    let closing: Promise<void> | undefined;
    const unsubscribe = onAbort(signal, () => { closing = close(); });
    try {
      signal.throwIfAborted();
      return await this.#sendItems(source);
    } finally {
      unsubscribe();
      await (closing ?? close());
    }
  }

  /** Sends items as a stream or as one list. */
  async #sendItems(source: Source): Promise<Fields> {
    const { signal } = this.#canceled;
    const collected = [];
    for (let step; !(step = await source.next()).done; ) {
      const item = step.value;
      if (++this.#yielded % itemsPerTurn === 0) await nextTurn();
      signal.throwIfAborted();
      if (this.#sender) {
        await this.#sender.send(this.#encode({ item: item ?? null }));
      } else if (collected.push(copyItem(item)) > maxCollectedItems) {
        throw new MpregError(codes.resourceExhausted, "the function yields too many items for one result; call it as a stream");
      }
    }
    signal.throwIfAborted();
    return this.#call.stream ? { items: this.#yielded } : { answer: collected };
  }

  #encode(fields: Fields): Encoded {
    const { link, maxMessageBytes: max = Infinity } = this.#session;
    let data: Encoded;
    try {
      data = encodeMessage({ role: "internal-answer", u: this.#call.u, ...fields }, link.cbor);
    } catch (error) {
      throw unencodableResult(error);
    }
    // The node would close the connection for a message far above its limit.
    if (data.length > max) throw new MpregError(codes.resourceExhausted, `the result exceeds the limit of ${max} bytes`, { limit: "message_bytes", max });
    return data;
  }

  #encodeFailure(thrown: unknown): Encoded {
    const own = errorKind(thrown) ? (thrown as MpregError) : undefined;
    const code = own && Number.isInteger(own.code) ? own.code : codes.failed;
    const declined = errorKind(thrown) === "busy" && this.#yielded === 0 && !this.#input?.pulled;
    if (!declined && code < firstApplicationCode) this.#log(thrown);
    const executed = declined ? "no" : undefined;
    const message = own || thrown === this.#canceled.signal.reason ? messageOf(thrown) : withErrorType(thrown, messageOf(thrown));
    try {
      return this.#encode({ executed, error: { code, message, details: sendableDetails(own?.details) } });
    } catch {
      return encodeMessage({ role: "internal-answer", u: this.#call.u, executed, error: { code, message: message.slice(0, 4096) } });
    }
  }

  /** Logs an exception of the function, unless the cancellation explains it. */
  #log(thrown: unknown): void {
    const { signal } = this.#canceled;
    const causedByCancellation = signal.aborted && (thrown === signal.reason || errorKind(thrown) || (thrown as Error | null)?.name === "AbortError");
    if (!causedByCancellation) this.#registration.worker.connection.config.log(`function "${this.#call.command}" failed:`, thrown);
  }
}

/** Copies an item, which its generator may change before the list is sent. */
function copyItem(item: unknown): unknown {
  try {
    return normalize(item, [], { copyBuffers: true });
  } catch (error) {
    throw unencodableResult(error);
  }
}

/** Keeps one detail that cannot be sent from costing the others. It gets the form of JSON.stringify, or is left out. */
function sendableDetails(details: unknown): object | undefined {
  if (typeof details !== "object" || details === null || Array.isArray(details)) return undefined;
  if (succeeds(() => encodeMessage({ details }))) return details;
  return Object.fromEntries(Object.entries(details).flatMap(([key, value]: [string, unknown]) => {
    if (succeeds(() => encodeMessage({ value }))) return [[key, value]];
    return succeeds(() => { value = JSON.parse(JSON.stringify(value)); }) ? [[key, value]] : [];
  }));
}

function succeeds(action: () => unknown): boolean {
  try {
    action();
    return true;
  } catch {
    return false;
  }
}
