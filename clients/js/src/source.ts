import { Deferred } from "./events.js";
import { isBlob } from "./values.js";
import type { Stream } from "./values.js";

type AnyIterator = Iterator<unknown, unknown> | AsyncIterator<unknown, unknown>;

interface NodeStream {
  readableObjectMode?: boolean;
  on(event: "error" | "readable", listener: () => void): unknown;
  destroy(): unknown;
  iterator?(options: { destroyOnReturn: boolean }): AnyIterator;
  method?: string | null; // of a server's request
  remoteAddress?: string; // of a socket, but not of a child process's output
  off?(event: "readable", listener: () => void): unknown;
  resume?(): unknown;
}

/** What a Node.js stream or a readline interface tells about its past. Other emitters have none of it. */
interface Emitter {
  readableEnded?: boolean;
  readableDidRead?: boolean;
  readableFlowing?: boolean | null;
  listenerCount?(event: "data"): number;
  input?: Emitter;
  closed?: boolean;
}

const endOfItems: IteratorResult<unknown, unknown> = { done: true, value: undefined };

function keepPaused(): void {}

// An iterable may return the same iterator every time, which then looks empty.
const openedIterators = new WeakSet<object>();

/**
 * Reads a program's iterator, stream or Blob. Unlike a for-await loop, it can close one that is waiting for its
 * next item. Nothing is read before the first call of next or hold.
 */
export class Source {
  /** Whether the items are chunks of bytes, whose boundaries mean nothing. It is known after the first read. */
  chunked = false;
  readonly #stream: Stream | Blob;
  #iterator?: AnyIterator;
  #exhausted = false;
  #readAhead?: Promise<IteratorResult<unknown, unknown>>;
  #reading?: Deferred<IteratorResult<unknown, unknown>>;
  #closed?: Promise<void>;

  constructor(stream: Stream | Blob) {
    this.#stream = stream;
    // Without a listener, a file that fails to open would end the process. The first read reports the error.
    if (isNodeStream(stream)) stream.on("error", () => {});
  }

  get opened(): boolean {
    return this.#iterator !== undefined;
  }

  /** Makes a push source keep its data for next. The source's own flow control limits how much that is. */
  hold(): void {
    const stream = this.#stream;
    if (isNodeStream(stream) && "readableFlowing" in stream) {
      stream.on("readable", keepPaused); // unlike pause, this outlasts the resume that follows a child process's exit
    } else {
      this.#readAhead = this.#read(); // an iterator may subscribe only when it is first read
      this.#readAhead.catch(() => {}); // next reports it
    }
  }

  /** Reads the next item. After close it reports the end, which the caller must not take for a clean one. */
  next(): Promise<IteratorResult<unknown, unknown>> {
    if (this.#closed) return Promise.resolve(endOfItems);
    const reading = (this.#reading = new Deferred());
    (this.#readAhead ?? this.#read()).then(reading.resolve, reading.reject);
    this.#readAhead = undefined;
    return reading.promise;
  }

  /** Resolves when the stream has cleaned up. An async generator does so only when it reaches its next yield. */
  close(): Promise<void> {
    return (this.#closed ??= this.#release().finally(() => this.#reading?.resolve(endOfItems)));
  }

  async #read(): Promise<IteratorResult<unknown, unknown>> {
    const step = (this.#iterator ??= this.#open()).next();
    const { done, value } = "then" in step ? await step : { done: step.done, value: await step.value };
    if (!done) return { done: false, value };
    this.#exhausted = true;
    return endOfItems;
  }

  #open(): AnyIterator {
    const stream = this.#stream;
    if (isBlob(stream)) {
      this.chunked = true;
      return readerOf(stream.stream());
    }
    if ("getReader" in stream) {
      this.chunked = isByteStream(stream);
      return readerOf(stream);
    }
    this.chunked = isNodeStream(stream) && stream.readableObjectMode === false;
    if (isNodeStream(stream) && stream.iterator && carriesResponse(stream)) return stream.iterator({ destroyOnReturn: false });
    const iterator = Symbol.asyncIterator in stream ? stream[Symbol.asyncIterator]() : stream[Symbol.iterator]();
    if (openedIterators.has(iterator)) throw new Error("its iterator was used by an earlier call; create a new one");
    openedIterators.add(iterator);
    return iterator;
  }

  async #release(): Promise<void> {
    const stream = this.#stream;
    await Promise.resolve(); // a generator that is running cannot be closed, and it may be the one that cancels its call
    if (this.#exhausted) return;
    if (isNodeStream(stream)) releaseNodeStream(stream, this.#iterator);
    else if (this.#iterator) await this.#iterator.return?.();
    else if ("getReader" in stream) await stream.cancel();
    else if ("next" in stream) await (stream as unknown as AnyIterator).return?.();
  }
}

/** Reports whether a stream is an event emitter, which may emit its data whether or not anyone reads it. */
export function isPushSource(stream: object): boolean {
  return typeof (stream as Record<string, unknown>).on === "function";
}

/** Reports whether a push source has ended or has emitted data. A program may take a header with read, though. */
export function hasLostData(stream: Emitter): boolean {
  if (stream.input && !isNodeStream(stream)) return Boolean(stream.closed) || hasLostData(stream.input);
  const emits = Boolean(stream.readableFlowing) || Boolean(stream.listenerCount?.("data"));
  return Boolean(stream.readableEnded) || (emits && Boolean(stream.readableDidRead));
}

function isNodeStream(stream: object): stream is NodeStream {
  const { pipe, on, destroy } = stream as Record<string, unknown>;
  return typeof pipe === "function" && typeof on === "function" && typeof destroy === "function";
}

/** Reports whether destroying a stream would also end the response to its sender, as for a socket or a server's request. */
function carriesResponse(stream: NodeStream): boolean {
  return Boolean(stream.remoteAddress) || "respond" in stream || Boolean(stream.method);
}

/** Stops reading without waiting for the next chunk, as the stream's iterator would. */
function releaseNodeStream(stream: NodeStream, iterator: AnyIterator | undefined): void {
  if (!carriesResponse(stream)) return void stream.destroy();
  stream.off?.("readable", keepPaused);
  const discardRest = (): void => {
    if (stream.method) stream.resume?.(); // as Node.js does with an unread request, whose connection would otherwise stall
  };
  Promise.resolve(iterator?.return?.()).then(discardRest, discardRest);
}

/** Only a stream of bytes has this kind of reader. */
function isByteStream(stream: ReadableStream): boolean {
  try {
    stream.getReader({ mode: "byob" }).releaseLock();
    return true;
  } catch {
    return false;
  }
}

/** A ReadableStream's own iterator, which Safari lacks, cancels it only after the read that is under way. */
function readerOf(stream: ReadableStream<unknown>): AnyIterator {
  const reader = stream.getReader();
  return {
    next: () => reader.read(),
    return: () => reader.cancel().then(() => endOfItems, () => endOfItems), // it rejects if the stream has failed
  };
}
