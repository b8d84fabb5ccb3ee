import { Credentials } from "./credentials.js";
import { codes, MpregError, messageOf, notExecuted } from "./errors.js";
import { after, Deferred, withTimeout } from "./events.js";
import { Keepalive } from "./keepalive.js";
import { decodeMessage, encodeMessage, payloadSize } from "./messages.js";
import { openSocket, redact, socketListener } from "./socket.js";
import { Writer } from "./writer.js";
import type { CborLibrary } from "./cbor.js";
import type { Config, Target } from "./config.js";
import type { Executed } from "./errors.js";
import type { Cancel } from "./events.js";
import type { Encoded } from "./messages.js";
import type { AddressLookup } from "./order.js";
import type { Fields, Incoming } from "./protocol.js";
import type { Socket } from "./socket.js";

/**
 * The state of a link, which only moves forward:
 *
 * - connecting: the socket is open, but the token has not been accepted yet.
 * - active: it takes new requests.
 * - retired: its node is draining, overloaded or silent. It finishes its work, and closes when it has none.
 * - closed: every request that was written to it has got a response or an error.
 */
export type LinkState = "connecting" | "active" | "retired" | "closed";

interface OpenOptions {
  lookup?: AddressLookup;
  /** The subprotocol of a client that follows move messages. */
  mobility?: string;
}

export interface LinkListener {
  /** The link has become retired or closed. */
  changed(link: Link): void;
  /** A message has arrived that does not belong to a pending request. */
  message(link: Link, message: Incoming, size: number): void;
}

/**
 * Gets the messages of one request, and the sizes of those that are stream items. The last is a response, which is
 * made up locally if the link is lost.
 */
export type Receiver = (message: Incoming, size: number) => void;

const progressRoles = new Set(["rpc-item", "rpc-event", "pull"]); // these precede the response to a request
const socketOpen = 1;
const closeTimeout = 1000; // for the node's close frame
const largeUpload = 64 << 10;

/** One WebSocket connection to one node. */
export class Link {
  state: LinkState = "connecting";
  listener?: LinkListener;
  /** Why the link was retired or closed. */
  reason = "";
  readonly url: string;
  readonly target: Target;
  readonly openedAt = performance.now();
  /** The CBOR library, if the node accepts attachments. */
  readonly cbor?: CborLibrary;
  readonly credentials?: Credentials;
  readonly #config: Config;
  readonly #socket: Socket;
  readonly #writer: Writer;
  readonly #pending = new Map<string, Receiver>();
  readonly #closed = new AbortController();
  readonly #silenceListeners = new Set<(recovery: Promise<void>) => void>();
  #recovery?: Deferred<void>; // set when the node stops responding
  #keepalive?: Keepalive;
  #verification?: Deferred<void>;
  #holds = 0;
  #messagesReceived = 0;
  #roundTrips = 0;
  #sentSinceReceive = 0;
  #responseOverdue = false;
  #announcedBytes?: number; // the size of the next message if it is large; undefined unless the node reports progress

  /** Connects and authenticates, or throws an MpregError. */
  static async open(url: string, target: Target, config: Config, signal: AbortSignal, { lookup, mobility }: OpenOptions = {}): Promise<Link> {
    if (target.token && target.exposed.includes(url)) {
      throw notExecuted(codes.invalidRequest, "this URL would send the token unencrypted; use wss://, or remove the TLS settings");
    }
    const start = performance.now();
    const protocols = config.cbor ? ["mpreg.cbor", "mpreg"] : ["mpreg"];
    if (mobility) protocols.push(mobility);
    const link = new Link(url, target, config, await openSocket(url, { protocols, tls: target.tls, lookup, timeout: config.connectTimeout, signal }));
    try {
      const left = Math.ceil(start + config.connectTimeout - performance.now());
      if (link.credentials) await withTimeout(link.credentials.authenticate(), left, signal);
      if (!link.writable) throw new Error("the node closed the connection");
    } catch (error) {
      link.close("authentication failed");
      throw error instanceof MpregError ? error : notExecuted(codes.unavailable, `authentication: ${messageOf(error)}`);
    }
    link.state = "active";
    link.#monitor();
    return link;
  }

  private constructor(url: string, target: Target, config: Config, socket: Socket) {
    this.url = url;
    this.target = target;
    this.#config = config;
    this.#socket = socket;
    this.#writer = new Writer(socket);
    if (socket.ws.protocol === "mpreg.cbor") this.cbor = config.cbor;
    if (target.token) this.credentials = new Credentials(target.token, config, (token) => this.control("auth", { role: "auth", token }));
    socket.ws.onmessage = socketListener(url, (event: MessageEvent) => this.#receive(event.data as string | ArrayBuffer));
    socket.ws.onclose = socketListener(url, ({ code, reason }: CloseEvent) => {
      if (this.state === "closed") return; // while the event was deferred
      // A drained node has started none of the requests that it has not responded to.
      const executed = code === 1001 && reason === "drained" ? "no" : "maybe";
      this.#end(`the connection to ${redact(url)} was lost${reason ? ` (${reason})` : ""}`, executed);
    });
  }

  /** False once the socket is closing, which can be long before it reports that it is closed. */
  get writable(): boolean {
    return this.state !== "closed" && this.#socket.ws.readyState === socketOpen;
  }

  /** Whether the node may still be receiving a large message, which delays its response to later ones. */
  get uploading(): boolean {
    return this.#socket.ws.bufferedAmount > 0 || this.#sentSinceReceive >= largeUpload;
  }

  /** Writes a message if the link is writable. With more, it may wait for others until the running code yields. */
  send(data: Encoded, more = false): void {
    if (!this.writable) return;
    this.#sentSinceReceive += data.length;
    this.#writer.write(data, more);
  }

  /** Whether a request or a stream item must wait for its turn. */
  get congested(): boolean {
    return this.#writer.congested;
  }

  /** Calls write when the link can take another message, which may be at once, or when it has closed. */
  inTurn(write: () => void): Cancel {
    this.#keepalive?.wake();
    return this.#writer.inTurn(write);
  }

  /** Writes a request to a writable link. From then on, the request may have run. */
  request(u: string, data: Encoded, receiver: Receiver): void {
    this.#pending.set(u, receiver);
    this.#keepalive?.wake();
    this.send(data);
  }

  /** Sends a message other than a request, and returns its response. Its ID starts with name. */
  control(name: string, { role, ...fields }: Fields): Promise<Incoming> {
    let u = name;
    for (let i = 2; this.#pending.has(u); i++) u = `${name} ${i}`;
    return new Promise((resolve) => {
      if (this.writable) this.request(u, encodeMessage({ role, u, ...fields }), resolve);
      else resolve(lostResponse(u, this.reason || "the connection was lost", "no"));
    });
  }

  /** Asks for the node's status. The response proves that the node has read everything that was sent before. */
  async roundTrip(): Promise<void> {
    const { error } = await this.control("status", { role: "server", server: { what: "STATUS" } });
    if (this.state !== "closed") this.#roundTrips++;
    if (error?.code === codes.unauthenticated) await this.credentials?.renew();
  }

  /** The number of completed calls of roundTrip. */
  get roundTrips(): number {
    return this.#roundTrips;
  }

  /**
   * After a blocked event loop, the node may have dropped a link that still looks open. In that case this returns a
   * promise for new requests to wait for. It resolves when the node has responded, or the link is retired or closed.
   */
  verify(): Promise<void> | undefined {
    if (this.#keepalive?.takeStall()) {
      const verification = (this.#verification ??= new Deferred());
      const finish = () => {
        if (this.#verification === verification) this.#endVerification();
      };
      this.roundTrip().then(finish, finish);
    }
    return this.#verification?.promise;
  }

  #endVerification(): void {
    this.#verification?.resolve();
    this.#verification = undefined;
  }

  /** Cancels a pending request. Its receiver gets no more messages. */
  cancel(u: string): void {
    if (!this.#pending.delete(u)) return;
    this.#responseOverdue = true; // or calls with short timeouts would never reveal a silent node
    this.send(JSON.stringify({ role: "cancel", u }));
    this.#closeIfDone();
  }

  /** Allows the node to send n more items and so many more bytes of a stream, if that is pending on this link. */
  acknowledge(u: string, n: number, bytes: number): void {
    if (this.#pending.has(u)) this.send(JSON.stringify({ role: "ack", u, n, bytes: bytes || undefined }));
  }

  /** Calls listener whenever the node stops responding. Its promise resolves when anything but a close frame arrives again. */
  onSilence(listener: (recovery: Promise<void>) => void): Cancel {
    this.#silenceListeners.add(listener);
    return () => void this.#silenceListeners.delete(listener);
  }

  /** Increases with each byte that arrives, or with each message if the runtime hides the socket. */
  received(): number {
    return this.#messagesReceived + (this.#socket.tcp?.bytesRead ?? 0);
  }

  /** Keeps the link open even if it is retired, until release is called. */
  hold(): void {
    this.#holds++;
  }

  release(): void {
    this.#holds--;
    this.#closeIfDone();
  }

  retire(reason: string): void {
    if (this.state !== "active") return;
    this.state = "retired";
    this.#endVerification();
    this.reason = reason;
    this.listener?.changed(this);
    this.#closeIfDone();
  }

  /** Fails the pending requests at once, and closes the socket. */
  close(reason: string): void {
    if (this.state === "closed") return;
    const { ws, tcp } = this.#socket;
    // A silent node never completes the close handshake, and its socket would keep the process running.
    const destroy = tcp ? () => tcp.destroy() : ws.terminate?.bind(ws);
    ws.onclose = destroy ? after(closeTimeout, destroy) : null;
    ws.close(1000);
    this.#end(reason, "maybe");
  }

  #closeIfDone(): void {
    if (this.state === "retired" && this.#pending.size === 0 && this.#holds === 0) this.close(this.reason);
  }

  #end(reason: string, executed: Executed): void {
    this.state = "closed";
    this.reason = reason;
    this.#closed.abort();
    this.#keepalive?.stop();
    this.credentials?.stop();
    this.listener?.changed(this);
    const pending = [...this.#pending];
    this.#pending.clear();
    for (const [u, receiver] of pending) receiver(lostResponse(u, reason, executed), 0);
    this.#writer.close();
  }

  #receive(data: string | ArrayBuffer): void {
    if (this.state === "closed") return;
    this.#messagesReceived++;
    this.#recovery?.resolve();
    this.#sentSinceReceive = 0;
    this.#responseOverdue = false;
    let message: Incoming;
    try {
      message = decodeMessage(data, this.cbor);
      if (typeof message.role !== "string") throw new Error("it has no role");
    } catch (error) {
      this.close(`${redact(this.url)} sent a malformed message: ${messageOf(error)}`);
      return;
    }
    if (message.role === "progress") {
      this.#announcedBytes = message.bytes ?? 0;
      return;
    }
    this.#announcedBytes &&= 0;
    const isResponse = message.role === "rpc-response" || message.role === "server-response";
    const receiver = isResponse || progressRoles.has(message.role) ? this.#pending.get(message.u) : undefined;
    const size = message.role === "rpc-item" || message.role === "input" ? payloadSize(data) : 0;
    if (!receiver) {
      this.listener?.message(this, message, size);
      return;
    }
    if (isResponse) this.#pending.delete(message.u);
    receiver(message, size);
    this.#closeIfDone();
  }

  #monitor(): void {
    const silent = `${redact(this.url)} stopped responding`;
    this.#keepalive = new Keepalive({
      received: () => this.received(),
      expectsResponse: () => this.#pending.size > 0 || this.#responseOverdue || this.congested,
      probe: () => void this.roundTrip(),
      unresponsive: () => this.retire(silent),
      silent: () => this.#reportSilence(),
      bytesInTransit: () => this.#bytesInTransit(),
      isReachable: () => this.#isReachable(),
      lost: () => this.close(silent),
    }, this.#config.keepalive || Infinity);
  }

  #reportSilence(): void {
    if (this.#bytesInTransit() > 0) return; // the link may only be slow, and a second transfer would make that worse
    // The first bytes count, because a large message may take long to complete.
    if (!this.#recovery) this.#socket.tcp?.on("data", () => this.writable && this.#recovery?.resolve());
    this.#recovery = new Deferred();
    for (const listener of this.#silenceListeners) listener(this.#recovery.promise);
  }

  #bytesInTransit(): number {
    if (this.#announcedBytes !== undefined) return this.#announcedBytes; // progress messages also cover uploads
    if (!this.#socket.tcp) return Infinity; // without progress messages, any download would be invisible
    return this.uploading ? Math.max(this.#socket.ws.bufferedAmount, this.#sentSinceReceive) : 0;
  }

  async #isReachable(): Promise<boolean> {
    try {
      const other = await Link.open(this.url, { ...this.target, token: undefined }, this.#config, this.#closed.signal);
      other.close("the node is alive");
      return true;
    } catch {
      return false;
    }
  }
}

export function lostResponse(u: string, message: string, executed: Executed): Incoming {
  return { role: "rpc-response", u, error: { code: codes.unavailable, message, details: { executed } } };
}
