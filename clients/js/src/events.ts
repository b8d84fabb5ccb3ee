/** Undoes a subscription or a timer. */
export type Cancel = () => void;

const maxTimerDelay = 2 ** 31 - 1; // setTimeout treats a longer delay as 1 ms

/** Like setTimeout, for a delay of any length. */
export function after(delay: number, callback: () => void): Cancel {
  let timer: ReturnType<typeof setTimeout>;
  const wait = (left: number) => {
    timer = left > maxTimerDelay ? setTimeout(wait, maxTimerDelay, left - maxTimerDelay) : setTimeout(callback, Math.max(left, 0));
  };
  wait(delay);
  return () => clearTimeout(timer);
}

/** Resolves after the event loop has had a turn. It avoids timers, which are slow, above all in a background tab. */
export function nextTurn(): Promise<void> {
  return new Promise((resolve) => {
    if (typeof globalThis.setImmediate === "function") return void globalThis.setImmediate(resolve);
    const { port1, port2 } = new MessageChannel();
    port1.onmessage = () => resolve(port1.close());
    port2.postMessage(null);
  });
}

const sliceLength = 5; // ms

/** Tells a loop that may never have to wait when to give the event loop a turn, for pings and for other calls. */
export class TimeSlice {
  #end?: number;

  /** Reports whether the loop should await nextTurn now. The next slice begins with the next call. */
  usedUp(): boolean {
    const now = performance.now();
    this.#end ??= now + sliceLength;
    if (now < this.#end) return false;
    this.#end = undefined;
    return true;
  }
}

/** Returns the delay after a number of consecutive failures: 50 ms, doubling up to 2 s, with jitter. */
export function backoff(failures: number): number {
  return Math.min(25 * 2 ** failures, 2000) * (0.75 + Math.random() / 4);
}

/** Waits for a promise, and throws if it has not settled before a timeout or an abort. */
export async function withTimeout<T>(promise: Promise<T>, timeout: number, signal: AbortSignal): Promise<T> {
  const interrupted = new Deferred<never>();
  const cancelTimer = after(timeout, () => interrupted.reject(new Error(`no response after ${timeout} ms`)));
  const unsubscribe = onAbort(signal, () => interrupted.reject(signal.reason));
  if (signal.aborted) interrupted.reject(signal.reason);
  try {
    return await Promise.race([promise, interrupted.promise]);
  } finally {
    cancelTimer();
    unsubscribe();
  }
}

const abortCallbacks = new WeakMap<AbortSignal, Set<() => void>>();

/** Subscribes to a signal. All callbacks share one listener, because Node.js warns about more than ten. */
export function onAbort(signal: AbortSignal, callback: () => void): Cancel {
  const callbacks = abortCallbacks.get(signal) ?? new Set();
  if (!abortCallbacks.has(signal)) abortCallbacks.set(signal, callbacks);
  if (callbacks.size === 0) signal.addEventListener("abort", notifyAborted);
  callbacks.add(callback);
  return () => {
    callbacks.delete(callback);
    if (callbacks.size === 0) signal.removeEventListener("abort", notifyAborted);
  };
}

function notifyAborted(this: AbortSignal): void {
  for (const callback of abortCallbacks.get(this) ?? []) callback();
}

/** A promise that is settled from outside. */
export class Deferred<T = void> {
  resolve!: (value: T) => void;
  reject!: (reason: unknown) => void;
  readonly promise = new Promise<T>((resolve, reject) => {
    this.resolve = resolve;
    this.reject = reject;
  });
}

/** Makes a generator throw its error again at each read. It would otherwise look complete. Its next also works on a proxy. */
export function keepFailing<T>(generator: AsyncGenerator<T, void>): AsyncGenerator<T, void> {
  const next = generator.next.bind(generator);
  let failure: { error: unknown } | undefined;
  const unlessFailed = (step: IteratorResult<T, void>): IteratorResult<T, void> => {
    if (step.done && failure) throw failure.error;
    return step;
  };
  const fail = (error: unknown): never => {
    failure ??= { error };
    throw error;
  };
  generator.next = () => next().then(unlessFailed, fail);
  return generator;
}
