import { after } from "./events.js";
import { nodeProcess } from "./platform.js";
import type { Cancel } from "./events.js";
import type { Encoded } from "./messages.js";
import type { Socket } from "./socket.js";

const maxBuffered = 64 << 10;

// Browsers do not report when their buffer drains, so it is polled, and must last until the next poll.
const maxBufferedWhenPolled = 512 << 10;
const pollInterval = 4; // ms

/**
 * Writes the messages of a link. What a WebSocket has buffered can be neither overtaken nor withdrawn, so requests
 * and stream items wait here while its buffer is full, and take turns.
 */
export class Writer {
  readonly #socket: Socket;
  readonly #waiting = new Set<() => void>(); // at most one for each request or stream
  #corked = false;
  #closed = false;
  #cancelPoll?: Cancel;

  constructor(socket: Socket) {
    this.#socket = socket;
    socket.tcp?.on("drain", () => this.#giveTurns());
  }

  get congested(): boolean {
    return this.#waiting.size > 0 || this.#full;
  }

  /** With more, the message shares a system call with those that follow before the running code yields. */
  write(data: Encoded, more: boolean): void {
    if (more) this.#cork();
    this.#socket.ws.send(data as string | Uint8Array<ArrayBuffer>);
    if (!more) this.#uncork();
  }

  /** Calls write when the buffer has room, which may be at once, or when the writer is closed. */
  inTurn(write: () => void): Cancel {
    if (this.congested) {
      this.#waiting.add(write);
      this.#poll();
    } else {
      write();
    }
    return () => void this.#waiting.delete(write);
  }

  close(): void {
    this.#closed = true;
    this.#cancelPoll?.();
    this.#giveTurns();
  }

  get #full(): boolean {
    if (this.#closed) return false;
    const { ws, tcp } = this.#socket;
    return tcp ? tcp.writableNeedDrain && tcp.writableLength >= maxBuffered : ws.bufferedAmount >= maxBufferedWhenPolled;
  }

  #giveTurns(): void {
    for (const write of this.#waiting) {
      if (this.#full) return this.#poll();
      this.#waiting.delete(write);
      write();
    }
  }

  #poll(): void {
    if (this.#socket.tcp) return;
    this.#cancelPoll ??= after(pollInterval, () => {
      this.#cancelPoll = undefined;
      this.#giveTurns();
    });
  }

  #cork(): void {
    if (this.#corked || !this.#socket.tcp) return;
    this.#corked = true;
    this.#socket.tcp.cork();
    nodeProcess?.nextTick(() => this.#uncork());
  }

  #uncork(): void {
    if (!this.#corked) return;
    this.#corked = false;
    this.#socket.tcp?.uncork();
  }
}
