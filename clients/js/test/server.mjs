// The server's side of RFC 6455, as far as scripted nodes need it. With it the tests run without `npm ci`.
import { createHash } from "node:crypto";
import { EventEmitter } from "node:events";
import { createServer } from "node:http";

const CONTINUATION = 0, TEXT = 1, BINARY = 2, CLOSE = 8, PING = 9, PONG = 10;
const FINAL = 0x80;
const KEY_SUFFIX = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";

/** Emits "message" (data, binary), "pong" and "close". Clients never fragment their messages. */
class ServerSocket extends EventEmitter {
  #unread = Buffer.alloc(0);
  #fragmenting = false;
  #closing = false;

  constructor(tcp) {
    super();
    this.tcp = tcp;
    tcp.on("data", (chunk) => this.#read(chunk));
    tcp.on("end", () => tcp.end());
    tcp.on("close", () => this.emit("close"));
  }

  /** With fin: false, later calls continue the message. */
  send(data, { fin = true } = {}) {
    const opcode = typeof data === "string" ? TEXT : BINARY;
    this.#write((fin ? FINAL : 0) | (this.#fragmenting ? CONTINUATION : opcode), Buffer.from(data));
    this.#fragmenting = !fin;
  }

  ping() { this.#write(FINAL | PING, Buffer.alloc(0)); }

  close(code, reason) {
    this.#write(FINAL | CLOSE, Buffer.concat([Buffer.from([code >> 8, code & 0xff]), Buffer.from(reason)]));
    this.#closing = true;
  }

  #write(first, payload) {
    if (this.#closing || !this.tcp.writable) return;
    let head = Buffer.from([first, payload.length]);
    if (payload.length > 0xffff) {
      head = Buffer.from([first, 127, 0, 0, 0, 0, 0, 0, 0, 0]);
      head.writeUInt32BE(payload.length, 6);
    } else if (payload.length > 125) {
      head = Buffer.from([first, 126, payload.length >> 8, payload.length & 0xff]);
    }
    this.tcp.write(Buffer.concat([head, payload]));
  }

  #read(chunk) {
    this.#unread = Buffer.concat([this.#unread, chunk]);
    for (let frame = parseFrame(this.#unread); frame; frame = parseFrame(this.#unread)) {
      const { opcode, payload, size } = frame;
      this.#unread = this.#unread.subarray(size);
      if (opcode === PING) {
        this.#write(FINAL | PONG, payload);
      } else if (opcode === PONG) {
        this.emit("pong");
      } else if (opcode === CLOSE) {
        this.#write(FINAL | CLOSE, payload);
        this.tcp.end();
      } else {
        this.emit("message", payload, opcode === BINARY);
      }
    }
  }
}

/** Returns the first frame of data, or undefined if it is incomplete. */
function parseFrame(data) {
  let length = data[1] & 0x7f;
  const maskAt = { 126: 4, 127: 10 }[length] ?? 2;
  const start = maskAt + 4;
  if (data.length < start) return undefined;
  if (length === 126) length = data.readUInt16BE(2);
  else if (length === 127) length = data.readUInt32BE(6);
  if (data.length < start + length) return undefined;
  const payload = data.subarray(start, start + length).map((byte, i) => byte ^ data[maskAt + (i & 3)]);
  return { opcode: data[0] & 0x0f, payload, size: start + length };
}

/**
 * Listens on a free port until the test ends, and emits "websocket" for each connection. A handshake gets the error
 * status unless accept() is true. The subprotocol is the first that the client offers, by default.
 */
export function listen(t, { accept = () => true, status = 503, protocol } = {}) {
  const server = createServer().listen(0, "127.0.0.1");
  const connections = [];
  t.after(() => {
    for (const tcp of connections) tcp.destroy();
    server.close();
  });
  server.on("connection", (tcp) => connections.push(tcp));
  server.on("upgrade", ({ headers }, tcp) => {
    tcp.on("error", () => {}); // "close" follows
    if (!accept()) {
      tcp.end(`HTTP/1.1 ${status} Rejected\r\nConnection: close\r\nContent-Length: 0\r\n\r\n`);
      return;
    }
    const digest = createHash("sha1").update(headers["sec-websocket-key"] + KEY_SUFFIX).digest("base64");
    const lines = ["HTTP/1.1 101 Switching Protocols", "Upgrade: websocket", "Connection: Upgrade", `Sec-WebSocket-Accept: ${digest}`];
    const selected = protocol ?? headers["sec-websocket-protocol"]?.split(",")[0];
    if (selected) lines.push(`Sec-WebSocket-Protocol: ${selected}`);
    tcp.write(`${lines.join("\r\n")}\r\n\r\n`);
    server.emit("websocket", new ServerSocket(tcp));
  });
  return server;
}
