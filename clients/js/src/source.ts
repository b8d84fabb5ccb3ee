import { Deferred } from "./events.js";
import { isBlob } from "./values.js";
import type { Stream } from "./values.js";

type AnyIterator = Iterator<unknown, unknown> | AsyncIterator<unknown, unknown>;

interface NodeStream {
  readableObjectMode?: boolean;
  on(event: "error", listener: () => void): unknown;
  destroy(): unknown;
}

const endOfItems: IteratorResult<unknown, unknown> = { done: true, value: undefined };

/**
 * Reads a program's iterator, stream or Blob. Unlike a for-await loop, it can close one that is waiting for its
 * next item. Nothing is read before the first call of next.
 */
export class Source {
  /** Whether the items are chunks of bytes, whose boundaries mean nothing. It is known after the first read. */
  chunked = false;
  readonly #stream: Stream | Blob;
  #iterator?: AnyIterator;
  #exhausted = false;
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

  /** Reads the next item. After close it reports the end, which the caller must not take for a clean one. */
  next(): Promise<IteratorResult<unknown, unknown>> {
    if (this.#closed) return Promise.resolve(endOfItems);
    const reading = (this.#reading = new Deferred());
    this.#read().then(reading.resolve, reading.reject);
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
    return Symbol.asyncIterator in stream ? stream[Symbol.asyncIterator]() : stream[Symbol.iterator]();
  }

  async #release(): Promise<void> {
    const stream = this.#stream;
    await Promise.resolve(); // a generator that is running cannot be closed, and it may be the one that cancels its call
    if (this.#exhausted) return;
    if (isNodeStream(stream)) stream.destroy(); // its iterator would wait for the next chunk
    else if (this.#iterator) await this.#iterator.return?.();
    else if ("getReader" in stream) await stream.cancel();
    else if ("next" in stream) await (stream as unknown as AnyIterator).return?.();
  }
}

function isNodeStream(stream: object): stream is NodeStream {
  const { pipe, on, destroy } = stream as Record<string, unknown>;
  return typeof pipe === "function" && typeof on === "function" && typeof destroy === "function";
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
