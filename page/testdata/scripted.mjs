// Replaces the client with a cluster that a test controls through globalThis.fake. The page's clock advances only
// with polls, by 2 s each, and counters grow by fixed amounts per poll. So the page's figures are exact.

export const codes = {
  notFound: 1001, invalidRequest: 1004, invalidArgument: 1006, deadlineExceeded: 1007, canceled: 1008,
  unauthenticated: 1009, permissionDenied: 1010, resourceExhausted: 1011, unavailable: 1012,
};

export class Keywords {
  /** @param {object} values */
  constructor(values) { Object.assign(this, values); }
}

const fake = {
  polls: 0,
  /** The calls of mpreg.activity that have omitted idle entries. */
  briefPolls: 0,
  /** The calls that were denied, as "function on node". */
  denials: [],
  /**
   * By name. denies lists functions.
   * status and member are further fields of mpreg.status and mpreg.peers.
   */
  nodes: {},
  /** Adds or restarts a node. Each entry of growth is an entry of mpreg.activity, whose counters are increments. */
  start(name, growth, more) {
    fake.nodes[name] = { id: `${name}-${fake.polls}`, name, incarnation: fake.polls, state: "alive", growth, totals: {}, history: [], errors: [], requests: [], ...more };
  },
  /** A histogram of n calls of 1 to 2 ms, or of a later bucket. */
  took: (n, bucket = 11) => [...Array(bucket).fill(0), n],
};
globalThis.fake = fake;
fake.start("a", []);

const epoch = Date.now();
performance.now = () => fake.polls * 2000;
Date.now = () => epoch + performance.now();

function grow(before, step) {
  const total = { ...step, took: [...before?.took ?? []], shards: step.shards?.map((shard, i) => grow(before?.shards?.[i], shard)) };
  step.took?.forEach((n, i) => { total.took[i] = (total.took[i] ?? 0) + n; });
  for (const name of ["failed", "canceled", "late", "errors", "unroutable", "rejected", "timed_out", "partial"]) {
    total[name] = (before?.[name] ?? 0) + (step[name] ?? 0);
  }
  return total;
}

/** The polls whose calls are recent. A real node reports a minute, for which each test of a recovery would have to wait. */
const recentPolls = 5;

/** Adds the recent calls to an entry of mpreg.activity, given its latest increments. */
function withRecent(entry, steps, seconds) {
  const { took, failed, canceled, late, errors, unroutable, rejected, timed_out, partial } = steps.reduce(grow, grow(undefined, {}));
  const counts = { failed: failed - canceled, canceled: canceled + late, errors, faults: unroutable + timed_out, unroutable, rejected, timed_out, partial };
  const recent = Object.fromEntries(Object.entries({ seconds, took: took.length > 0 && took, ...counts }).filter(([, value]) => value));
  return { ...entry, recent, shards: entry.shards?.map((shard, i) => withRecent(shard, steps.map((step) => step.shards[i]), seconds)) };
}

function activity({ totals, history }) {
  return Object.values(totals).map((entry) => {
    const steps = entry.idle ? [] : history.flat().filter(({ name, locs }) => `${[name, locs]}` === `${[entry.name, entry.locs]}`);
    return withRecent(entry, steps, 2 * history.length);
  });
}

const fail = (code, message) => { throw Object.assign(new Error(message), { code }); };

const functions = {
  "mpreg.functions": () => [],
  "mpreg.peers": () => {
    fake.polls++;
    return Object.values(fake.nodes).map((node) => {
      for (const step of node.growth) node.totals[[step.name, step.locs]] = grow(node.totals[[step.name, step.locs]], step);
      node.history = [...node.history, structuredClone(node.growth)].slice(-recentPolls);
      const registrations = node.growth.filter((e) => e.took && node.state === "alive").map(({ name, locs, signature }) => ({ name, locs, signature }));
      return { id: node.id, name: node.name, incarnation: node.incarnation, state: node.state, since: new Date(epoch).toISOString(), resources: [], functions: registrations, ...node.member };
    });
  },
  "mpreg.status": ({ status }) => ({
    cluster_id: "fake", state: "running", uptime_seconds: 2 * fake.polls, in_flight: 1, links: 1,
    cpus: 4, cpu_seconds: 3 * fake.polls, memory_bytes: 48 << 20,
    ...status,
  }),
  "mpreg.activity": activity,
  "mpreg.requests": (node, keywords) => (keywords?.errors ? node.errors : node.requests),
};

export class Cluster {
  #node;
  #headers;

  with({ node, headers }) {
    const view = new Cluster();
    view.#node = node;
    view.#headers = headers;
    return view;
  }

  async call(name, keywords) {
    const node = Object.values(fake.nodes).find(({ id }) => id === this.#node) ?? fake.nodes.a;
    if (node.silent) fail(codes.deadlineExceeded, "the call timed out");
    for (const { denies, name: denier } of [fake.nodes.a, node]) {
      if (!denies?.includes(name)) continue;
      fake.denials.push(`${name} on ${denier}`);
      fail(codes.permissionDenied, `${name} is denied`);
    }
    let result = functions[name](node, keywords);
    if (name === "mpreg.activity" && this.#headers?.["mpreg.call.idle"]) {
      fake.briefPolls++;
      result = result.filter((entry) => !entry.idle);
    }
    return structuredClone(result);
  }

  close() {}
}
