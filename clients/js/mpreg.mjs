// Calls functions of an mpreg cluster from a browser or Node, and offers functions to it.
//
//   const cluster = new Cluster("ws://127.0.0.1:6747");
//   console.log(await cluster.call("add", 1, 2));
//
// Node before version 22 needs the package ws.

const window_ = 64; // items of a stream that may be under way
const largest = 64 << 20; // bytes of a message, as nodes have it by default
const environment = globalThis.process?.env ?? {}; // which browsers have not

export const codes = Object.freeze({
  notFound: 1001, internal: 1002, failed: 1003, invalidRequest: 1004, wrongCluster: 1005, invalidArgument: 1006,
  deadlineExceeded: 1007, canceled: 1008, unauthenticated: 1009, permissionDenied: 1010, resourceExhausted: 1011, unavailable: 1012,
});

/** The error of a call. If executed is "no", the function certainly did not run, and the call can be repeated. */
export class MpregError extends Error {
  constructor(code, message, details = {}) {
    super(message);
    this.name = "MpregError";
    this.code = code;
    this.details = details;
  }

  get executed() { return this.details.executed ?? "maybe"; }
}

/** A function of a worker throws it before it has done anything, and another worker gets the call. */
export class Busy extends MpregError {
  constructor(message = "the worker is busy") { super(codes.resourceExhausted, message, { executed: "no" }); }
}

const fromWire = (e) => new MpregError(e.code, e.message, e.details ?? {});
const unavailable = (message, executed) => ({ code: codes.unavailable, message, details: { executed } });

/** Keyword arguments, as the last argument of a call. */
export class Keywords {
  constructor(values) { Object.assign(this, values); }
}

/** A command of a request. As an argument of another one it stands for its result. */
export class Command {
  constructor(name, path = []) { Object.assign(this, { name, path }); }

  /** A part of the result: field("user", "id", 0). */
  field(...steps) { return new Command(this.name, [...this.path, ...steps]); }
}

/** Several commands. Each starts as soon as its inputs are there, wherever its data is. */
export class Request {
  #cluster; #commands = []; #return = [];

  constructor(cluster) { this.#cluster = cluster; }

  add(fun, ...args) { return this.addAt([], fun, ...args); }

  /** Adds a command that runs against data with these locs. */
  addAt(locs, fun, ...args) {
    const refs = {};
    const kwargs = args.at(-1) instanceof Keywords ? { ...args.pop() } : {};
    const name = this.#commands.some((c) => c.name === fun) ? `${fun} ${this.#commands.length}` : fun;
    this.#commands.push({
      name, fun, refs, locs: [this.#cluster.settings.at ?? [], locs].flat(),
      args: withReferences(args, "/args", refs), kwargs: withReferences(kwargs, "/kwargs", refs),
    });
    return new Command(name);
  }

  /** Asks for the results of these commands too. Those that no other command uses come always. */
  returns(...commands) { this.#return.push(...commands.map((c) => c.name)); }

  /** Runs the request, and returns a function that gives the result of a command. */
  async run() {
    const results = await this.#cluster.execute(this.message());
    return (command) => results[command.name ?? command];
  }

  message() { return { cmds: this.#commands, refs: "explicit", return: this.#return }; }
}

// withReferences returns value with null in place of each command, and notes the places in refs.
function withReferences(value, place, refs) {
  if (value instanceof Command) {
    refs[place] = [value.name, ...value.path];
    return null;
  }
  if (Array.isArray(value)) return value.map((part, i) => withReferences(part, `${place}/${i}`, refs));
  if (value === null || typeof value !== "object" || typeof value.toJSON === "function") return value;
  const escaped = (key) => key.replaceAll("~", "~0").replaceAll("/", "~1");
  return Object.fromEntries(Object.entries(value).map(([key, part]) => [key, withReferences(part, `${place}/${escaped(key)}`, refs)]));
}

/**
 * A client of the cluster that the nodes at these URLs belong to. It connects when it is first used, and
 * again when the connection is lost, to the next URL. Without URLs it takes that of the variable MPREG_URL,
 * and the token of MPREG_TOKEN.
 */
export class Cluster {
  constructor(urls, { token } = {}) {
    if (urls === undefined && environment.MPREG_URL) token ??= environment.MPREG_TOKEN;
    this.connection = new Connection([urls ?? environment.MPREG_URL ?? "ws://127.0.0.1:6747"].flat(), token);
    this.settings = {};
  }

  /**
   * Returns a view on the same connection whose calls have these settings: at (a loc or several), timeout
   * (in milliseconds), node, wait, idempotent, headers, onEvent, onLeftOut, signal (an AbortSignal).
   */
  with(settings) {
    const view = Object.create(this);
    view.settings = { ...this.settings, ...settings };
    return view;
  }

  /** Calls a function and returns its result. */
  async call(fun, ...args) {
    const request = this.request();
    const command = request.add(fun, ...args);
    return (await request.run())(command);
  }

  /** Calls a function that returns a stream, and yields the items as they come. */
  async *stream(fun, ...args) {
    const request = this.request();
    request.add(fun, ...args);
    const items = [];
    let wake = () => {}, ended = false, failure;
    const left = new AbortController();
    const signal = this.settings.signal ? AbortSignal.any([this.settings.signal, left.signal]) : left.signal;
    const item = (m) => { items.push(m); wake(); };
    this.with({ signal }).execute({ ...request.message(), stream: true, window: window_ }, item)
      .catch((e) => { failure = e; }).finally(() => { ended = true; wake(); });
    try {
      for (;;) {
        while (items.length > 0) {
          const { u, item } = items.shift();
          yield item;
          this.connection.acknowledge(u);
        }
        if (ended) break;
        await new Promise((resolve) => { wake = resolve; });
      }
      if (failure) throw failure;
    } finally {
      left.abort();
    }
  }

  /** Returns an empty request, for several commands that use each other's results. */
  request() { return new Request(this); }

  execute(message, onItem) { return this.connection.run(message, this.settings, onItem); }

  /**
   * Offers functions: {name: function, or {run, locs, idempotent, maxConcurrent, doc}}, until stop is called. A
   * list of these has the same name at several locs. If a function is a generator, callers can take the items
   * one by one. In Node, module in place of run names a module that exports the function; it runs in a thread,
   * beside the event loop. In a process that a node has started with Supervise, the worker ends with that node.
   */
  offer(functions, { clusterId } = {}) { return new Worker(this, functions, clusterId); }

  close() { return this.connection.close(); }
}

async function openSocket(url, protocols) {
  if (globalThis.WebSocket) return new WebSocket(url, protocols);
  const { createRequire } = await import("node:module"); // it also finds the packages of a distribution
  const { WebSocket: Socket } = createRequire(import.meta.url)("ws");
  return new Socket(url, protocols);
}

// Connection is a websocket to one of several nodes, kept up.
class Connection {
  closed = false;
  #urls; #token; #next = 0; #socket; #opening; #ids = 0;
  #pending = new Map(); // by u: {resolve, onItem, onEvent, begun}
  onMessage = () => {};

  constructor(urls, token) {
    this.#urls = urls;
    this.#token = token;
  }

  /** Has a request executed. One that certainly did not start goes to another node. */
  async run(message, { timeout, node, wait, headers, idempotent, onEvent, onLeftOut, signal, onBehalfOf }, onItem) {
    const more = { node, wait_for_route: wait, headers, on_behalf_of: onBehalfOf, events: onEvent ? true : undefined };
    const deadline = timeout === undefined ? undefined : performance.now() + timeout;
    for (let attempt = 0; ; attempt++) {
      const left = deadline === undefined ? undefined : Math.max(deadline - performance.now(), 1e-3);
      const pending = { onItem, onEvent, begun: false };
      const answer = await this.#attempt({ ...message, ...more, timeout_ms: left }, pending, signal);
      if (answer.left_out) onLeftOut?.(answer.left_out);
      if (!answer.error) return answer.r;
      const e = fromWire(answer.error);
      const again = e.code === codes.unavailable && (e.executed === "no" || idempotent);
      if (!again || pending.begun || attempt >= Math.max(2, this.#urls.length) || this.closed) throw e;
      if (this.#pending.size === 0) this.#socket?.close(); // its node takes no requests
    }
  }

  async #attempt(message, pending, signal) {
    signal?.throwIfAborted();
    const socket = await this.connected().catch((e) => e);
    if (socket instanceof MpregError) return { error: { code: socket.code, message: socket.message, details: socket.details } };
    const u = String(++this.#ids);
    const text = JSON.stringify({ role: "rpc", u, ...message });
    const canceled = () => {
      this.send({ role: "cancel", u });
      pending.reject(signal.reason);
    };
    try {
      return await new Promise((resolve, reject) => {
        Object.assign(pending, { resolve, reject });
        this.#pending.set(u, pending);
        signal?.addEventListener("abort", canceled);
        socket.send(text);
      });
    } finally {
      this.#pending.delete(u);
      signal?.removeEventListener("abort", canceled);
    }
  }

  /** Returns the socket, and connects to the next URL that answers if there is none. */
  async connected() {
    if (this.closed) throw fromWire(unavailable("the client is closed", "no"));
    if (this.#socket) return this.#socket;
    this.#opening ??= this.#open().finally(() => { this.#opening = undefined; });
    return this.#opening;
  }

  async #open() {
    let why = "";
    for (let i = 0; i < this.#urls.length; i++) {
      const url = this.#urls[this.#next++ % this.#urls.length];
      const socket = await openSocket(url, "mpreg");
      const opened = await new Promise((resolve) => {
        socket.onopen = () => resolve(true);
        socket.onerror = (e) => { why = e.message ?? `no websocket at ${url}`; resolve(false); };
        socket.onclose = () => resolve(false);
      });
      if (!opened) continue;
      socket.onmessage = (e) => this.#receive(JSON.parse(e.data));
      socket.onclose = (e) => this.#end(socket, e);
      if (this.#token !== undefined) await this.#logIn(socket);
      if (this.closed) { // meanwhile
        socket.close();
        break;
      }
      this.#socket = socket;
      return socket;
    }
    throw fromWire(unavailable(`no node answers: ${why}`, "no"));
  }

  async #logIn(socket) {
    const answer = await new Promise((resolve) => {
      this.#pending.set("0", { resolve });
      socket.send(JSON.stringify({ role: "auth", u: "0", token: this.#token }));
    });
    this.#pending.delete("0");
    if (!answer.error) return;
    socket.close();
    throw fromWire(answer.error);
  }

  #receive(message) {
    const pending = this.#pending.get(message.u);
    if (message.role === "rpc-response" && pending) pending.resolve(message);
    else if (message.role === "rpc-item" && pending?.onItem) {
      pending.begun = true;
      pending.onItem(message);
    } else if (message.role === "rpc-event" && pending?.onEvent) pending.onEvent(message);
    else this.onMessage(message);
  }

  // A drained node has begun none of the requests that it has not answered.
  #end(socket, { code, reason }) {
    if (socket === this.#socket) this.#socket = undefined;
    const executed = code === 1001 && reason === "drained" ? "no" : "maybe";
    for (const pending of this.#pending.values()) pending.resolve({ error: unavailable("the connection was lost", executed) });
    this.onMessage({ role: "ended" });
  }

  send(message) { if (this.#socket?.readyState === 1) this.#socket.send(JSON.stringify(message)); }

  acknowledge(u) { if (this.#pending.has(u)) this.send({ role: "ack", u, n: 1 }); }

  close() {
    this.closed = true;
    this.#socket?.close();
  }
}

// Worker offers functions through one of the nodes, and again when the connection is lost.
class Worker {
  #cluster; #connection; #functions; #hello; #running = new Map(); #stopped = false;

  constructor(cluster, functions, clusterId = environment.MPREG_CLUSTER_ID) {
    const { connection } = cluster;
    this.#cluster = cluster;
    this.#connection = connection;
    this.#functions = Object.entries(functions).flatMap(([name, list]) => [list].flat().map((f) => {
      const { run, module, locs = [], maxConcurrent = module ? threads : 0, ...rest } = typeof f === "function" ? { run: f } : f;
      return { name, locs, maxConcurrent, ...rest, run: run ?? inThreads(module, name) };
    })).sort((a, b) => a.locs.length - b.locs.length);
    const offers = this.#functions.map(({ name, locs, idempotent = false, maxConcurrent, doc = "" }) =>
      ({ fun: name, locs, idempotent, max_concurrent: maxConcurrent, doc }));
    this.#hello = { what: "HELLO", cluster_id: clusterId, offers, message_bytes: largest };
    connection.onMessage = (m) => this.#receive(m);
    /** Resolves when the functions are offered for the first time, and rejects if they are refused. */
    this.ready = new Promise((resolve, reject) => Object.assign(this, { resolve, reject }));
    this.ready.catch(() => {});
    this.#offer();
    if (environment.MPREG_SUPERVISED) {
      process.stdin.on("end", () => this.stop().then(() => connection.close())).resume(); // it ends when the node does
    }
  }

  async #offer(pause = 250) {
    if (this.#stopped || this.#connection.closed) return;
    try {
      await this.#connection.connected();
      this.#connection.send({ role: "server", u: "hello", server: this.#hello });
    } catch (e) {
      if (e.code !== codes.unavailable) return this.reject(e);
      setTimeout(() => this.#offer(Math.min(2 * pause, 10_000)), pause);
    }
  }

  /** Withdraws the functions, and waits for the calls that run. Calls that still come go to other workers. */
  async stop() {
    this.#stopped = true;
    this.#connection.send({ role: "server", u: "goodbye", server: { what: "GOODBYE" } });
    await Promise.all([...this.#running.values()].map((run) => run.ended));
  }

  #receive(message) {
    const run = this.#running.get(message.u);
    switch (message.role) {
      case "internal-rpc":
        this.#begin(message);
        break;
      case "cancel":
        run?.canceled.abort();
        break;
      case "ack":
        run?.acknowledge(message.n);
        break;
      case "server-response":
        if (message.error) this.reject(fromWire(message.error));
        else this.resolve();
        break;
      case "ended": // the next connection has calls of its own
        for (const { canceled } of this.#running.values()) canceled.abort();
        this.#running.clear();
        setTimeout(() => this.#offer(), 250);
    }
  }

  // Older nodes do not name the locs of the offer.
  #find({ command, offer_locs: wanted, locs }) {
    const named = this.#functions.filter((f) => f.name === command);
    return (named.find((f) => (wanted ?? locs).every((loc) => f.locs.includes(loc))) ?? named[0]).run;
  }

  #begin(call) {
    const canceled = new AbortController();
    const send = (answer) => {
      if (!canceled.signal.aborted) this.#connection.send({ role: "internal-answer", u: call.u, ...answer });
    };
    if (this.#stopped) {
      send({ executed: "no", error: unavailable("the worker is about to leave", "no") });
      return;
    }
    const run = new Run(call, send, canceled);
    this.#running.set(call.u, run);
    run.ended = run.answer(this.#find(call), this.#cluster.with({ onBehalfOf: call.u }))
      .then(send)
      .catch((e) => send({
        executed: e instanceof Busy ? "no" : undefined,
        error: { code: e instanceof MpregError ? e.code : codes.failed, message: String(e?.message ?? e), details: e?.details },
      }))
      .finally(() => { if (this.#running.get(call.u) === run) this.#running.delete(call.u); });
  }
}

// Run is a call that a worker runs, and the items that its function yields.
class Run {
  #call; #send; #room; #wake = () => {};

  constructor(call, send, canceled) {
    this.canceled = canceled;
    this.#call = call;
    this.#send = send;
    this.#room = call.window ?? 0;
    this.canceled.signal.addEventListener("abort", () => this.#wake());
  }

  acknowledge(n) {
    this.#room += n;
    this.#wake();
  }

  // A function gets the call as this: its caller, headers, locs and shard, a signal that ends with it, and a
  // cluster whose calls are made on behalf of the caller.
  async answer(run, cluster) {
    const { args, kwargs } = this.#call;
    const { signal } = this.canceled;
    const result = await run.apply({ ...this.#call, signal, cluster }, Object.keys(kwargs).length > 0 ? [...args, kwargs] : args);
    if (typeof result?.next !== "function") return { answer: result ?? null };
    const items = [];
    let count = 0;
    for await (const item of result) {
      while (this.#call.stream && this.#room === 0 && !signal.aborted) await new Promise((resolve) => { this.#wake = resolve; });
      signal.throwIfAborted(); // which also ends the function
      if (!this.#call.stream) {
        items.push(item);
        continue;
      }
      this.#room--;
      count++;
      this.#send({ item: item ?? null });
    }
    return this.#call.stream ? { items: count } : { answer: items };
  }
}

const threads = globalThis.navigator?.hardwareConcurrency ?? 4; // that run calls of a function at a time

const threadCode = `
  const { parentPort, workerData } = require("node:worker_threads");
  const loaded = import(workerData);
  parentPort.on("message", async ({ name, call, args }) => {
    try {
      parentPort.postMessage({ answer: await (await loaded)[name].apply(call, args) });
    } catch (e) {
      parentPort.postMessage({ failure: { code: e?.code, message: String(e?.message ?? e), details: e?.details } });
    }
  });`;

// inThreads returns a function that runs that of a module in a thread. A call that is canceled ends its thread.
function inThreads(module, name) {
  const idle = [];
  return async function run(...args) {
    const { Worker: Thread } = await import("node:worker_threads");
    const { once } = await import("node:events");
    const { signal, cluster, ...call } = this;
    const thread = idle.pop() ?? new Thread(threadCode, { eval: true, workerData: String(module) });
    const over = new AbortController();
    const until = { signal: AbortSignal.any([signal, over.signal]) };
    const ended = async () => {
      await once(thread, "exit", until);
      throw new Error("the thread has ended");
    };
    let outcome;
    thread.ref();
    thread.postMessage({ name, call, args });
    try {
      [outcome] = await Promise.race([once(thread, "message", until), ended()]);
    } catch (e) {
      thread.terminate();
      throw e;
    } finally {
      over.abort();
    }
    thread.unref();
    idle.push(thread);
    const { failure, answer } = outcome;
    if (failure) throw new MpregError(Number.isInteger(failure.code) ? failure.code : codes.failed, failure.message, failure.details);
    return answer;
  };
}
