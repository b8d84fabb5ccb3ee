// Opens a WebSocket with the built-in class or the ws package. In Node.js it also exposes what the standard API
// hides: why a connection failed, and the TCP socket.

import { codes, messageOf, notExecuted } from "./errors.js";
import { Deferred, withTimeout } from "./events.js";
import { load, nodeProcess } from "./platform.js";
import type { TLSOptions } from "./options.js";
import type { AddressLookup } from "./order.js";
import type { Fields } from "./protocol.js";

export interface TCPSocket {
  readonly bytesRead: number;
  readonly writableLength: number;
  readonly writableNeedDrain: boolean;
  cork(): void;
  uncork(): void;
  on(event: "data" | "drain", listener: () => void): void;
  destroy(): void;
}

export interface Socket {
  readonly ws: WebSocket & { terminate?(): void };
  /** Undefined in browsers, Bun and Deno. */
  readonly tcp?: TCPSocket;
}

export interface SocketOptions {
  protocols: string[];
  tls?: TLSOptions;
  /** Replaces dns.lookup, unless the program has configured how to connect. */
  lookup?: AddressLookup;
  timeout: number;
  signal: AbortSignal;
}

/** What a WebSocket implementation has revealed about its handshake. */
interface Handshake {
  tcp?: TCPSocket;
  error?: unknown;
}

type Constructor<T> = new (...args: unknown[]) => T;

interface Deno {
  createHttpClient(options: { caCerts: string[]; cert?: string; key?: string }): { close(): void };
}

const deno = (globalThis as { Deno?: Deno }).Deno;

/** Returns an open socket, or throws an MpregError. A code other than unavailable means that a retry is useless. */
export async function openSocket(url: string, options: SocketOptions): Promise<Socket> {
  const handshake: Handshake = {};
  let ws: WebSocket;
  try {
    ws = await createWebSocket(url, options, handshake);
  } catch (error) {
    throw notExecuted(codes.invalidRequest, messageOf(error).replaceAll(url, redact(url)));
  }
  ws.binaryType = "arraybuffer";
  const opened = new Deferred();
  ws.onopen = () => opened.resolve();
  ws.onclose = ws.onerror = (event) => opened.reject(handshake.error ?? (event as ErrorEvent).error);
  try {
    await withTimeout(opened.promise, options.timeout, options.signal);
    return { ws, tcp: handshake.tcp };
  } catch (error) {
    ws.close();
    throw notExecuted(codes.unavailable, explain(error) + originHint(url, error));
  }
}

/**
 * Adapts a listener of a socket's events, and keeps their order. Bun 1.3.11 can corrupt the TLS stream that it is reading
 * if a listener uses a socket meanwhile, so there the listener runs after the read.
 */
export function socketListener<E>(url: string, listener: (event: E) => void): (event: E) => void {
  if (!("Bun" in globalThis) || !/^(wss|https):/i.test(url)) return listener;
  return (event) => void setImmediate(listener, event);
}

/** Loads the WebSocket implementation, which Node.js does on first use. openSocket reports any failure. */
export async function preloadWebSocket(): Promise<void> {
  if (!globalThis.WebSocket) await loadWsPackage().catch(() => {});
}

/** Removes the parts of a URL that may hold secrets. */
export function redact(url: string): string {
  // The second form is a password with an unescaped delimiter, which shows in a colon that no port follows.
  const userInfo = /^([\w+]+:\/+)?(?:[^/?#]*|[^/?#:[]*:(?!\d*[/?#]).*)@/;
  return url.replace(userInfo, "$1").replace(/[?#].*/, "");
}

function explain(error: unknown): string {
  const { code = "", message = "", errors = [] } = (error ?? {}) as { code?: unknown; message?: string; errors?: unknown[] };
  if (errors.length > 0) return explain(errors[0]); // one for each address of the host
  if (/SELF_SIGNED|UNABLE_TO_(VERIFY|GET_ISSUER)/.test(String(code))) return `${message}; to trust a private CA, set MPREG_TLS_CA or the tls option`;
  if (/(response:|status) 401$/.test(message)) return `${message}; if the node requires a client certificate, set MPREG_TLS_CERT and MPREG_TLS_KEY or the tls option`;
  if (/(response:|status) 403$/.test(message)) return `${message}; if the node has no authentication, it serves only its own machine; see its log`;
  if (/(response:|status) (200|426)$/.test(message)) return `${message}; check the URL's path, and that any proxy forwards the headers Upgrade and Connection`;
  return message.trim() || "the WebSocket handshake failed";
}

/** A browser reports a rejected origin like any other failure, so this can only name it as a possible cause. */
function originHint(url: string, error: unknown): string {
  const page = nodeProcess ? undefined : (globalThis as { location?: { origin: string; host: string } }).location;
  if (error || !page || url.split("/")[2] === page.host) return "";
  return `; if the node is running, its MPREG_ALLOWED_ORIGINS may lack ${page.origin}`;
}

async function createWebSocket(url: string, { protocols, tls, lookup }: SocketOptions, handshake: Handshake): Promise<WebSocket> {
  const Global = globalThis.WebSocket as Constructor<WebSocket> | undefined;
  const isWsPackage = Global && "once" in Global.prototype;
  if (Global && !isWsPackage) {
    const dispatcher = builtInDispatcher(tls, lookup);
    if (dispatcher) return new Global(url, { protocols, dispatcher: observed(dispatcher, handshake) });
    const offered = [...protocols, "mpreg.progress"]; // without the TCP socket, only messages show that a node is alive
    if (!tls) return new Global(url, offered);
    if ("Bun" in globalThis) return new Global(url, { protocols: offered, tls });
    if (deno) return denoWebSocket(Global, deno, url, offered, tls);
  }
  const Ws = isWsPackage ? Global : await loadWsPackage();
  const ws = new Ws(url, protocols, { lookup, ...tls, maxPayload: 0 }) as WebSocket & NodeJS.EventEmitter; // the node limits the size
  ws.once("upgrade", (response: { socket: TCPSocket }) => { handshake.tcp = response.socket; });
  return ws;
}

function denoWebSocket(Global: Constructor<WebSocket>, runtime: Deno, url: string, protocols: string[], tls: TLSOptions): WebSocket {
  const [ca, cert, key] = [tls.ca, tls.cert, tls.key].map((pem) => (typeof pem === "object" ? new TextDecoder().decode(pem) : pem));
  const client = runtime.createHttpClient({ caCerts: ca ? [ca] : [], cert, key });
  const ws = new Global(url, { protocols, client });
  ws.addEventListener("close", () => client.close());
  return ws;
}

async function loadWsPackage(): Promise<Constructor<WebSocket>> {
  try {
    return (await load("ws")).default as Constructor<WebSocket>;
  } catch {
    try {
      // Unlike import, require also searches NODE_PATH and the directories of a Linux distribution.
      return (await load("node:module")).createRequire(nodeProcess?.execPath ?? "")("ws") as Constructor<WebSocket>;
    } catch {
      throw new Error('this runtime needs the ws package: run "npm install ws"');
    }
  }
}

/** The HTTP client behind the WebSocket of Node.js, which comes from undici. */
interface Dispatcher {
  dispatch(request: unknown, handler: Fields): boolean;
}

// Node.js does not export undici's Agent class, but its default dispatcher is an instance of it. If the program has
// installed another kind, such as a proxy, TLS options need the ws package.
function builtInDispatcher(tls: TLSOptions | undefined, lookup: AddressLookup | undefined): Dispatcher | undefined {
  const version = parseInt(nodeProcess?.versions.undici ?? "");
  if (!version || "document" in globalThis || !(WebSocket.prototype instanceof EventTarget)) return undefined;
  const key = Symbol.for(`undici.globalDispatcher.${version < 8 ? 1 : 2}`);
  const dispatcher = (globalThis as Record<symbol, Dispatcher | undefined>)[key];
  if (!dispatcher) return undefined;
  const Agent = dispatcher.constructor as Constructor<Dispatcher>;
  if (tls) return Agent.name === "Agent" ? new Agent({ connect: { lookup, ...tls } }) : undefined;
  return lookup && isDefaultAgent(dispatcher) ? new Agent({ connect: { lookup } }) : dispatcher;
}

/** Reports whether a new Agent would connect like this dispatcher. One that the program has installed may have a CA. */
function isDefaultAgent(dispatcher: Dispatcher): boolean {
  const key = Object.getOwnPropertySymbols(dispatcher).find(({ description }) => description === "options");
  if (dispatcher.constructor.name !== "Agent" || !key) return false;
  const options = Reflect.get(dispatcher, key) as Fields;
  return !options.connect && !options.localAddress && !options.socketPath;
}

// The names of the handler's methods depend on the version of undici.
function observed(dispatcher: Dispatcher, handshake: Handshake): Dispatcher {
  const observe = (handler: Fields, names: string[], observer: (args: unknown[]) => void) => {
    for (const name of names) {
      const method = handler[name];
      if (typeof method !== "function") continue;
      handler[name] = function (this: unknown, ...args: unknown[]): unknown {
        observer(args);
        return method.apply(this, args) as unknown;
      };
    }
  };
  return {
    dispatch(request, handler) {
      observe(handler, ["onUpgrade", "onRequestUpgrade"], (args) => { handshake.tcp = args.at(-1) as TCPSocket; });
      observe(handler, ["onError", "onResponseError"], (args) => { handshake.error ??= args.at(-1); });
      observe(handler, ["onHeaders", "onResponseStart"], (args) => {
        handshake.error ??= new Error(`HTTP status ${args.find((arg) => typeof arg === "number")}`);
      });
      return dispatcher.dispatch(request, handler);
    },
  };
}
