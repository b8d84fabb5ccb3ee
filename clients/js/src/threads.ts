import { Busy, codes, messageOf, MpregError, unencodableResult } from "./errors.js";
import { Deferred, onAbort } from "./events.js";
import { load } from "./platform.js";
import type { Fields } from "./protocol.js";
import type { CallContext, WorkerFunction } from "./worker.js";

type Thread = import("node:worker_threads").Worker;

/** A thread's reply. It has one of these fields, or none at the end of a stream. */
interface Reply {
  answer?: unknown;
  stream?: true;
  item?: unknown;
  unencodable?: string;
  /** Not a reply, but a request for input. */
  read?: true;
  failure?: { code?: number; message: string; stack?: string; details?: Fields; busy?: boolean };
}

// The build puts the code of that file and of printing.ts here. Without it, postMessage would ignore toJSON and reject methods.
const valuesProgram = "<values.ts>";

// The thread's program is text, so that a bundler cannot rewrite it. It is valid as a script and as a module.
// It replies once to each message: {} loads the module, {call, args} calls the function, and {next} gets an item.
// In between it may send {read}, to get the next item of its input stream as {input}.
const threadProgram = `import("node:worker_threads").then(({ parentPort, workerData }) => {
  ${valuesProgram}
  globalThis[Symbol.for("mpreg.thread")] = true;
  let items;
  function encode(field, value) {
    try {
      return { [field]: normalize(value, []) };
    } catch (e) {
      return { unencodable: String(e?.message ?? e) };
    }
  }
  let input; // of the running call
  function openInput() {
    const own = (input = {});
    async function* read() {
      for (;;) {
        if (input !== own) throw new Error(inputEnded);
        parentPort.postMessage({ read: true });
        const { done, value, failure } = await new Promise((resolve) => { own.deliver = resolve; });
        if (failure) throw Object.assign(new Error(failure.message), failure, failure.code && { [errorMark]: "error" });
        if (done) return;
        yield value;
      }
    }
    return readOnce(read);
  }
  function reply(message) {
    parentPort.postMessage(message);
    if (message.stream || "item" in message) return;
    input?.deliver?.({ failure: { message: inputEnded } });
    input = undefined;
  }
  async function handle({ call, args, next }) {
    if (next) {
      const { done, value } = await items.next();
      return done ? {} : encode("item", value);
    }
    const run = (await import(workerData.module))[workerData.name];
    if (typeof run !== "function") throw new Error("the module exports no function " + workerData.name);
    if (!call) return {};
    if (workerData.input !== undefined) args[workerData.input] = openInput();
    const result = await run.apply(Object.assign(new PrintableCall(), call, { signal: new AbortController().signal }), args);
    if (!isStream(result)) return encode("answer", result);
    items = (async function* () { yield* result; })();
    return { stream: true };
  }
  parentPort.on("message", async (message) => {
    if (message.input) return input?.deliver(message.input);
    try {
      reply(await handle(message));
    } catch (e) {
      const text = String(e?.message ?? e);
      if (!errorKind(e)) return reply({ failure: { message: withErrorType(e, text), stack: e?.stack } });
      const failure = { code: e.code, message: text, stack: e.stack, busy: errorKind(e) === "busy" };
      try {
        reply({ failure: { ...failure, details: encode("details", e.details).details ?? e.details } });
      } catch {
        reply({ failure });
      }
    }
  });
});`;

export function defaultThreads(): number {
  return globalThis.navigator?.hardwareConcurrency ?? 4;
}

/** Runs a function of a module in worker threads, one call per thread at a time. */
export class ThreadPool {
  readonly run: WorkerFunction;
  readonly #workerData: { module: string; name: string; input?: number };
  readonly #idle = new Set<Thread>();
  readonly #ended = new WeakSet<Thread>();
  readonly #inputs = new WeakMap<Thread, AsyncIterator<unknown>>(); // of the running calls
  readonly #closed = new AbortController();

  /** input is the position of the parameter that takes a stream. */
  constructor(module: string, name: string, input: number | undefined) {
    const call = this.#call.bind(this);
    this.#workerData = { module, name, input };
    this.run = function (...args) {
      return call(this, args);
    };
  }

  /** Starts the first thread, and throws if it cannot import the function. */
  async load(): Promise<void> {
    if (Symbol.for("mpreg.thread") in globalThis) return; // a module that offers itself would start threads without end
    const thread = await this.#acquire();
    await this.#ask(thread, {}, this.#closed.signal);
    this.#release(thread);
  }

  /** Ends the idle threads now, and the others after their calls. */
  close(): void {
    this.#closed.abort();
    for (const thread of this.#idle) void thread.terminate();
    this.#idle.clear();
  }

  async #call({ signal, ...context }: CallContext, args: unknown[]): Promise<unknown> {
    const thread = await this.#acquire();
    const position = this.#workerData.input;
    if (position !== undefined) {
      this.#inputs.set(thread, (args[position] as AsyncIterable<unknown>)[Symbol.asyncIterator]());
      args[position] = null;
    }
    const { stream, answer } = await this.#ask(thread, { call: { ...context, cluster: undefined }, args }, signal);
    if (stream) return this.#items(thread, signal);
    this.#release(thread);
    return answer;
  }

  /** This is no generator, because the return method of one that has not started would leave the thread behind. */
  #items(thread: Thread, signal: AbortSignal): AsyncIterableIterator<unknown> {
    let paused = true; // at a yield; otherwise #ask is responsible for the thread
    const items: AsyncIterableIterator<unknown> = {
      [Symbol.asyncIterator]: () => items,
      next: async () => {
        paused = false;
        const reply = await this.#ask(thread, { next: true }, signal);
        paused = "item" in reply;
        if (!paused) this.#release(thread);
        return { done: !paused, value: reply.item };
      },
      return: async () => {
        if (paused) await thread.terminate();
        return { done: true, value: undefined };
      },
    };
    return items;
  }

  /** Sends a thread the next item of its input, unless its call has ended meanwhile. */
  async #feed(thread: Thread): Promise<void> {
    const items = this.#inputs.get(thread);
    const failed = (error: Partial<MpregError>) => ({ failure: { message: messageOf(error), code: error.code, details: error.details } });
    const input = await items?.next().catch(failed);
    if (input && this.#inputs.get(thread) === items) thread.postMessage({ input });
  }

  /**
   * Returns a thread's reply to a message. If it throws, it has released or ended the thread. A cancellation ends
   * the thread, which is the only way to stop a computation.
   */
  async #ask(thread: Thread, message: Fields, signal: AbortSignal): Promise<Reply> {
    const outcome = new Deferred<Reply>();
    const exited = (status: number) => outcome.reject(new Error(`the thread has ended with status ${status}`));
    const unsubscribe = onAbort(signal, () => outcome.reject(signal.reason));
    const received = (reply: Reply) => reply.read || outcome.resolve(reply);
    thread.on("message", received).on("error", outcome.reject).on("exit", exited).ref();
    let reply: Reply;
    try {
      signal.throwIfAborted();
      if (this.#ended.has(thread)) throw new Error("the thread has ended");
      thread.postMessage(message);
      reply = await outcome.promise;
    } catch (error) {
      outcome.promise.catch(() => {}); // the exit rejects it if the message was never posted
      await thread.terminate();
      throw error;
    } finally {
      unsubscribe();
      thread.off("message", received).off("error", outcome.reject).off("exit", exited).unref();
    }
    if (reply.unencodable === undefined && !reply.failure) return reply;
    this.#release(thread);
    if (!reply.failure) throw unencodableResult(reply.unencodable);
    const { code, message: text, stack, details, busy } = reply.failure;
    const error = busy ? new Busy(text) : new MpregError(Number.isInteger(code) ? Number(code) : codes.failed, text, details);
    throw Object.assign(error, { stack: stack ?? text });
  }

  async #acquire(): Promise<Thread> {
    const [idle] = this.#idle;
    if (idle && this.#idle.delete(idle)) return idle;
    const threads = await load("node:worker_threads");
    const thread = new threads.Worker(threadProgram, { eval: true, workerData: this.#workerData });
    // A thread can also fail between messages, in a timer for example.
    const discard = () => {
      this.#ended.add(thread);
      this.#idle.delete(thread);
      this.#inputs.delete(thread);
    };
    thread.on("message", ({ read }: Reply) => void (read && this.#feed(thread)));
    return thread.on("error", discard).on("exit", discard);
  }

  #release(thread: Thread): void {
    this.#inputs.delete(thread);
    if (this.#closed.signal.aborted) void thread.terminate();
    else if (!this.#ended.has(thread)) this.#idle.add(thread);
  }
}
