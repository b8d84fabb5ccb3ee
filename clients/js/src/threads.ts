import { Busy, codes, MpregError } from "./errors.js";
import { Deferred, onAbort } from "./events.js";
import { load } from "./platform.js";
import type { Fields } from "./protocol.js";
import type { CallContext, WorkerFunction } from "./worker.js";

type Thread = import("node:worker_threads").Worker;

interface ThreadOutcome {
  answer?: unknown;
  failure?: { code?: number; message: string; stack?: string; details?: Fields; busy: boolean };
}

// The thread's program is text, so that a bundler cannot rewrite it. It is valid as a script and as a module.
const threadProgram = `import("node:worker_threads").then(({ parentPort, workerData }) => {
  parentPort.on("message", async ({ call, args }) => {
    try {
      const run = (await import(workerData.module))[workerData.name];
      if (typeof run !== "function") throw new Error("the module exports no function " + workerData.name);
      parentPort.postMessage({ answer: await run.apply(call, args) });
    } catch (e) {
      const busy = e?.name === "MpregError" && e.constructor.name === "Busy";
      const failure = { code: e?.code, message: String(e?.message ?? e), stack: e?.stack, busy };
      try {
        parentPort.postMessage({ failure: { ...failure, details: e?.details } });
      } catch {
        parentPort.postMessage({ failure });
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
  readonly #workerData: { module: string; name: string };
  readonly #idle = new Set<Thread>();
  #closed = false;

  constructor(module: string, name: string) {
    const call = this.#call.bind(this);
    this.#workerData = { module, name };
    this.run = function (...args) {
      return call(this, args);
    };
  }

  /** Ends the idle threads now, and the others after their calls. */
  close(): void {
    this.#closed = true;
    for (const thread of this.#idle) void thread.terminate();
    this.#idle.clear();
  }

  /** A cancellation ends the thread, which is the only way to stop a computation. */
  async #call({ signal, ...context }: CallContext, args: unknown[]): Promise<unknown> {
    const [idle] = this.#idle;
    if (idle) this.#idle.delete(idle);
    const thread = idle ?? (await this.#start());
    const outcome = new Deferred<ThreadOutcome>();
    const exited = (status: number) => outcome.reject(new Error(`the thread has ended with status ${status}`));
    const unsubscribe = onAbort(signal, () => outcome.reject(signal.reason));
    thread.on("message", outcome.resolve).on("error", outcome.reject).on("exit", exited).ref();
    let result: ThreadOutcome;
    try {
      signal.throwIfAborted();
      thread.postMessage({ call: { ...context, cluster: undefined }, args });
      result = await outcome.promise;
    } catch (error) {
      outcome.promise.catch(() => {}); // the exit rejects it if the call was never posted
      await thread.terminate();
      throw error;
    } finally {
      unsubscribe();
      thread.off("message", outcome.resolve).off("error", outcome.reject).off("exit", exited).unref();
    }
    if (this.#closed) void thread.terminate();
    else this.#idle.add(thread);
    if (!result.failure) return result.answer;
    const { code, message, stack, details, busy } = result.failure;
    const error = busy ? new Busy(message) : new MpregError(Number.isInteger(code) ? Number(code) : codes.failed, message, details);
    throw Object.assign(error, { stack: stack ?? message });
  }

  async #start(): Promise<Thread> {
    const threads = await load("node:worker_threads");
    const thread = new threads.Worker(threadProgram, { eval: true, workerData: this.#workerData });
    const discard = () => this.#idle.delete(thread); // an idle thread can still fail, in a timer for example
    return thread.on("error", discard).on("exit", discard);
  }
}
