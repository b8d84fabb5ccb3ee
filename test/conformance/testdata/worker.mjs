// Provides the functions of functions_test.go.
import { inspect } from "node:util";
import { codes, MpregError } from "../../../clients/js/mpreg.mjs";
import * as suite from "./suite.mjs";

const outOfPaper = 2001;
const locs = ["shard=a", "shard=b", "shard=c"];

const pureFunctions = {
  add: (a, b) => a + b,
  identity: (value) => value,
  reverse: (data) => Buffer.from(data, "base64").reverse(), // bytes from a JSON caller are text
  halve: (values) => Float32Array.from(values, (value) => value / 2),
  repeat: {
    run: (text, n) => text.repeat(n),
    schema: { params: [{ type: "string" }, { type: "integer" }], result: { type: "string" } },
  },
  join: (words, { separator }) => words.join(separator),
  greet: ({ name, age }) => `${name} is ${age}`,
  shard: { locs, run() { return this.shard ?? ""; } },
  "last-loc": { locs, run() { return this.locs.at(-1); } },
  nested(fun, key) { return this.cluster.call(fun, key); },
  mirror: {
    input: { position: 0 },
    async *run(parts) {
      for await (const { n } of parts) yield n;
    },
  },
  *count(n, fail) {
    yield* Array(n).keys();
    if (fail) throw new MpregError(outOfPaper, "out of paper");
  },
};

let lastRun = 0;

function probedFunctions(worker) {
  // Reports one execution of a function to its probe, and returns a function for later reports.
  async function enter(call, key) {
    const run = ++lastRun;
    const report = (op, more) => suite.ask(worker, op, { key, run, ...more });
    const info = { function: call.command, caller: call.caller?.name, sender: call.sender, headers: call.headers };
    const printed = inspect(call, { maxStringLength: 100 });
    await report("enter", { info, printed, timeout_ms: call.timeout_ms });
    aborted(call.signal).then(() => report("canceled"));
    return report;
  }

  async function record(key) {
    await enter(this, key);
    return "done";
  }

  async function block(key) {
    const report = await enter(this, key);
    await Promise.race([report("wait"), aborted(this.signal)]);
    this.signal.throwIfAborted();
    return "done";
  }

  async function blockStubbornly(key) {
    const report = await enter(this, key);
    await report("wait");
    return "done";
  }

  async function failWith(key) {
    const { code, message, details } = await suite.ask(worker, "failure", { key });
    throw new MpregError(code, message, details);
  }

  // Ignores a failure of its input, which must fail the call all the same.
  async function consume(key, pauseAt, parts) {
    const report = await enter(this, key);
    let n = 0;
    let error = null;
    let rejection;
    const pause = () => n === pauseAt && Promise.race([report("wait"), aborted(this.signal)]);
    try {
      await pause();
      for await (const part of parts) {
        if (typeof part !== "object") rejection = new MpregError(codes.invalidArgument, "not a part", { argument: 2, item: n });
        else if (part.n !== n) rejection = new MpregError(outOfPaper, "out of order");
        if (rejection) throw rejection;
        n++;
        report("consumed");
        await pause();
      }
    } catch (thrown) {
      error = String(thrown);
    }
    await report("input-ended", { error });
    if (rejection) throw rejection;
    return n;
  }

  async function consumeOne(key, parts) {
    await enter(this, key);
    await parts[Symbol.asyncIterator]().next();
    throw new MpregError(outOfPaper, "out of paper");
  }

  return {
    consume: { run: consume, idempotent: true, input: { position: 2 } },
    "consume-one": { run: consumeOne, idempotent: true, input: { position: 1 } },
    record,
    forbidden: record,
    block,
    "block-with": block,
    "block-idempotent": { run: block, idempotent: true },
    "block-serially": { run: block, maxConcurrent: 1 },
    "block-sharded": { run: block, maxConcurrent: 1, sharded: true },
    "block-stubbornly": blockStubbornly,
    "block-stubbornly-serially": { run: blockStubbornly, maxConcurrent: 1 },
    async "block-then-fill"(key, size) {
      await block.call(this, key);
      return "x".repeat(size);
    },
    async fail(key, how) {
      await enter(this, key);
      if (how === "code") throw new MpregError(outOfPaper, "out of paper", { tray: 2 });
      throw how === "panic" ? new TypeError("out of order") : new Error("boom");
    },
    "fail-with": { locs, run: failWith },
    async *"fail-after-item"(name) {
      yield "first";
      await failWith(name);
    },
    trickle: {
      idempotent: true,
      async *run(key) {
        yield "first";
        yield await block.call(this, key);
      },
    },
    "trickle-sharded": {
      sharded: true,
      async *run(key) {
        yield "first";
        yield await block.call(this, key);
      },
    },
    async *flood(key) {
      const report = await enter(this, key);
      try {
        for (;;) {
          yield "x".repeat(4096);
          await report("yielded");
        }
      } finally {
        report("release");
      }
    },
  };
}

const aborted = (signal) => new Promise((resolve) => (signal.aborted ? resolve() : signal.addEventListener("abort", resolve)));

const workers = new Map();

suite.run({
  serve({ worker, marker, ...options }) {
    const cluster = suite.connect(options);
    workers.set(worker, { cluster, offer: cluster.offer({ ...pureFunctions, ...probedFunctions(worker), [marker]() {} }) });
  },

  drain({ worker }) { workers.get(worker).offer.stop(); },

  async stop({ worker }) {
    const { cluster, offer } = workers.get(worker);
    await offer.stop();
    await cluster.close();
  },
});
