import { codes, messageOf, MpregError, notExecuted } from "./errors.js";
import { encodeMessage } from "./messages.js";
import { inputOverhead } from "./protocol.js";
import { ItemSender } from "./sender.js";
import { hasLostData, isPushSource, Source } from "./source.js";
import { bytesOf, isBlob, isStream, typeName } from "./values.js";
import type { CborLibrary } from "./cbor.js";
import type { Link } from "./link.js";
import type { Encoded } from "./messages.js";
import type { Log } from "./options.js";
import type { Stream } from "./values.js";

/** The key under which a request carries its input stream, which is not a part of its message. */
export const inputStream = Symbol("inputStream");

const maxChunkBytes = 64 << 10;

// A closed iterator looks like an empty one, so a program that repeats a failed call would upload nothing, and succeed.
const spentStreams = new WeakSet<object>();

/** Reports whether an argument is sent as an input stream. */
export function isInput(value: unknown): value is Stream | Blob {
  if (typeof value !== "object" || value === null || "toJSON" in value) return false;
  return isStream(value) || isBlob(value);
}

const heldSources = new WeakMap<object, Source>();

/** Keeps a push source from losing data until its call starts. If it is too late for that, the call fails. */
export function holdInput(stream: Stream | Blob | undefined): void {
  if (!stream || !isPushSource(stream) || heldSources.has(stream) || hasLostData(stream as object)) return;
  const source = new Source(stream);
  source.hold();
  heldSources.set(stream, source);
}

/** The caller's side of an input stream. It sends nothing until the function reads, so until then it survives retries. */
export class Upload {
  readonly #stream: Stream | Blob;
  readonly #source: Source;
  readonly #stopped = new AbortController();
  #sender?: ItemSender;
  #items = 0;

  constructor(stream: Stream | Blob) {
    if (spentStreams.has(stream)) throw notExecuted(codes.invalidArgument, "the input stream was used by an earlier call; create a new one");
    holdInput(stream);
    const held = heldSources.get(stream);
    if (!held && isPushSource(stream)) {
      throw notExecuted(codes.invalidArgument, "the input stream has already ended or emitted data; pass it to the call as soon as it is created");
    }
    if (held || "next" in stream || "getReader" in stream || "pipe" in stream) spentStreams.add(stream);
    this.#stream = stream;
    this.#source = held ?? new Source(stream);
  }

  /** Whether the function has asked for input, which proves that it runs. */
  get started(): boolean {
    return this.#sender !== undefined;
  }

  /** Sends the stream as the input of a request, as grant allows. It throws an MpregError if the stream is incomplete. */
  async send(link: Link, u: string, library: CborLibrary | undefined): Promise<void> {
    const { signal } = this.#stopped;
    const sender = new ItemSender(link, { items: Infinity, bytes: 0 }, signal, inputOverhead);
    this.#sender = sender;
    for (let step; !(step = await this.#read()).done; ) {
      for (const item of itemsOf(step.value, this.#source.chunked)) {
        await sender.send(this.#encode(u, item, library));
        this.#items++;
      }
    }
    signal.throwIfAborted();
    link.send(JSON.stringify({ role: "input-end", u, items: this.#items }));
  }

  grant(bytes: number): void {
    this.#sender?.grant({ items: 0, bytes });
  }

  /** Stops sending and closes the stream, without waiting for that. An unread generator stays usable. */
  close(log: Log): void {
    this.#stopped.abort();
    if (!this.#source.opened && /^(Async)?Generator$/.test(typeName(this.#stream))) spentStreams.delete(this.#stream);
    else this.#source.close().catch((error) => log("cannot close an input stream:", error));
  }

  async #read(): Promise<IteratorResult<unknown, unknown>> {
    try {
      return await this.#source.next();
    } catch (cause) {
      throw Object.assign(new MpregError(codes.canceled, `the input stream failed: ${messageOf(cause)}`, { executed: "yes" }), { cause });
    }
  }

  #encode(u: string, item: unknown, library: CborLibrary | undefined): Encoded {
    try {
      return encodeMessage({ role: "input", u, item: item ?? null }, library);
    } catch (error) {
      throw new MpregError(codes.invalidArgument, `item ${this.#items} of the input stream: ${messageOf(error)}`, { executed: "yes", item: this.#items });
    }
  }
}

/** Returns the items that a value of a source is sent as. A Buffer becomes a byte string, which its JSON form is not. */
function* itemsOf(value: unknown, chunked: boolean): Generator<unknown, void> {
  const bytes = typeName(value) === "Uint8Array" ? bytesOf(value as Uint8Array) : undefined;
  if (bytes && chunked) {
    for (let start = 0; start < bytes.length; start += maxChunkBytes) yield bytes.subarray(start, start + maxChunkBytes);
  } else {
    yield bytes ?? value;
  }
}
