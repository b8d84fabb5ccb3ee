// Scripted nodes for the tests that need faults.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:net";
import { test as nodeTest } from "node:test";
import { Cluster } from "../mpreg.mjs";
import { listen } from "./server.mjs";

if (process.env.MPREG_TEST_SOCKET === "ws") delete globalThis.WebSocket;

class MissingPackage extends Error {}

const aliases = { cborg: process.env.MPREG_TEST_CBORG };

/** Imports a package that `npm ci` installs. Without it, the test is skipped, or fails if MPREG_TEST_NPM=require. */
export async function load(name) {
  try {
    return await import(aliases[name] ?? name);
  } catch (error) {
    if (error.code !== "ERR_MODULE_NOT_FOUND" || process.env.MPREG_TEST_NPM === "require") throw error;
    throw new MissingPackage(`needs ${name}`);
  }
}

/** Like the function of node:test, for a body that may call load. */
export function test(name, ...rest) {
  const body = rest.pop();
  nodeTest(name, ...rest, async (t) => {
    try {
      await body(t);
    } catch (error) {
      if (!(error instanceof MissingPackage)) throw error;
      t.skip(error.message);
    }
  });
}

/** A queue whose next value can be awaited. */
export class Queue {
  values = [];
  #waiting = [];

  push(value) {
    if (this.#waiting.length > 0) this.#waiting.shift()(value);
    else this.values.push(value);
  }

  async next() {
    return this.values.length > 0 ? this.values.shift() : new Promise((resolve) => this.#waiting.push(resolve));
  }
}

/** The node's end of a connection. */
class Peer extends Queue {
  /** While set, the peer does not respond to probes. */
  silent = false;

  constructor(ws) {
    super();
    this.ws = ws;
    this.tcp = ws.tcp;
    this.closed = once(ws, "close");
    ws.on("message", (data, binary) => {
      const message = binary ? { binary: data } : JSON.parse(data);
      Object.defineProperty(message, "text", { value: String(data) });
      if (message.server?.what !== "STATUS") this.push(message);
      else if (!this.silent) this.confirm(message);
    });
  }

  send(message) { this.ws.send(typeof message === "string" ? message : JSON.stringify(message)); }

  confirm({ u }, fields) { this.send({ role: "server-response", u, r: "OK", ...fields }); }

  succeed({ u, cmds }, value, fields) { this.send({ role: "rpc-response", u, r: cmds ? { [cmds.at(-1).name]: value } : {}, ...fields }); }

  fail({ u }, code, details) { this.send({ role: "rpc-response", u, error: { code, message: "scripted", details } }); }

  call(u, command, fields) {
    const credit = fields?.stream ? { window: 64, window_bytes: 1 << 20 } : {};
    this.send({ role: "internal-rpc", u, command, args: [], kwargs: {}, locs: [], headers: {}, ...credit, ...fields });
  }

  /** Responds to the next message, and returns it. */
  async answer(value) {
    const message = await this.next();
    if (message.role === "server") this.confirm(message, value);
    else this.succeed(message, value);
    return message;
  }

  /** Returns when the client has processed all that was sent before. */
  async sync() {
    this.ws.ping();
    await once(this.ws, "pong");
  }
}

/** Starts a node whose connections come from next(). */
export async function fakeNode(t, options = {}) {
  const server = listen(t, options);
  await once(server, "listening");
  const node = new Queue();
  node.url = `ws://127.0.0.1:${server.address().port}`;
  node.server = server;
  server.on("websocket", (ws) => node.push(new Peer(ws)));
  return node;
}

/**
 * Starts two nodes that a client must use in order. On a slow machine, its staggered dialing could otherwise reach
 * the second node first, or return to the first.
 */
export async function twoNodes(t) {
  let firstInUse = false;
  const first = await fakeNode(t, { accept: () => !firstInUse });
  const second = await fakeNode(t, { accept: () => firstInUse });
  first.server.on("websocket", (ws) => ws.once("message", () => { firstInUse = true; }));
  // A dial that the client has abandoned can still arrive, but it sends no message.
  const push = second.push.bind(second);
  second.push = (peer) => peer.ws.once("message", () => push(peer));
  return [first, second];
}

/** Returns a URL that accepts TCP connections and never responds. */
export async function frozenURL(t) {
  const server = createServer((socket) => t.after(() => socket.on("error", () => {}).destroy())).listen(0, "127.0.0.1");
  await once(server, "listening");
  t.after(() => server.close());
  return `ws://127.0.0.1:${server.address().port}`;
}

/** Returns a URL that rejects handshakes with status 503, like a node that has stopped serving. */
export async function rejectingURL(t) {
  return (await fakeNode(t, { accept: () => false })).url;
}

/** Returns a client whose log goes to the queue client.logged. */
export function client(t, urls, options) {
  const logged = new Queue();
  const cluster = new Cluster(urls, { log: (message, error) => logged.push({ message, error }), ...options });
  t.after(() => cluster.close());
  return Object.assign(cluster, { logged });
}

/** Returns a client that is connected to the first of the nodes, and that node's end. */
export async function connected(t, nodes, options) {
  const cluster = client(t, nodes.map(({ url }) => url), options);
  const call = cluster.call("warm up");
  const peer = await nodes[0].next();
  await peer.answer();
  await call;
  return { cluster, peer };
}

/** Returns the error of a promise that must reject. */
export function failure(promise) {
  return promise.then((value) => assert.fail(`resolved with ${value}`), (error) => error);
}

/** Returns the code and the execution status of a call that must fail. */
export async function outcome(promise) {
  const { code, executed } = await failure(promise);
  return [code, executed];
}

/** Stops the clocks, so that a stall neither expires a deadline nor looks like a suspension. Timers still run. */
export function stopClock(t) {
  const now = Math.ceil(performance.now());
  t.mock.method(performance, "now", () => now);
  const date = Date.now();
  t.mock.method(Date, "now", () => date);
}

export function gate() {
  let open;
  const opened = new Promise((resolve) => { open = resolve; });
  return { open, opened };
}

/** Runs a module, which has Cluster imported, in another process. */
export function script(t, source, { env, cwd } = {}) {
  const flags = process.env.MPREG_TEST_SOCKET === "ws" ? [] : process.execArgv.filter((flag) => /websocket|warning|import/.test(flag));
  const head = `import { Cluster } from ${JSON.stringify(new URL("../mpreg.mjs", import.meta.url))};\n`;
  const child = spawn(process.execPath, [...flags, "--input-type=module", "-e", head + source], {
    cwd, env: { ...process.env, ...env }, stdio: ["pipe", "pipe", "inherit"],
  });
  t.after(() => child.kill("SIGKILL"));
  let output = "";
  child.stdout.on("data", (data) => { output += data; });
  return Object.assign(child, { ended: once(child, "close").then(([status]) => ({ status, output })) });
}
