// Takes the place of the client in a page, and answers as a cluster of 300 nodes: to run that many would
// take the machine that the test runs on for itself.

export const codes = { unavailable: 1012, unauthenticated: 1009, permissionDenied: 1010 };
export class Keywords {}

const n = 300;
const id = (i) => `node${i}`;
const state = (i) => (i === 41 ? "dead" : i === 173 ? "suspect" : "alive");
const offers = ["prices.quote", "search.query", "stock.count", "images.resize", "orders.place"];
const members = Array.from({ length: n }, (_, i) => ({
  id: id(i), name: `worker-${i}`, state: state(i), since: new Date().toISOString(), urls: [], resources: [`zone=${"abc"[i % 3]}`], version: 1,
  functions: offers.filter((_, f) => i % (f + 1) === 0).map((name) => ({ name, locs: [], signature: "()", doc: "" })),
}));
const steps = [1, 7, 43, 131]; // to the neighbours on four rings

let asked = 0;
const answers = {
  "mpreg.functions": () => [],
  "mpreg.requests": () => [],
  "mpreg.peers": () => structuredClone(members),
  "mpreg.status": (i) => ({
    cluster_id: "shop", ready: true, in_flight: 1 + (i % 7), queued: 0, uptime_seconds: 86_400 + i + performance.now() / 1000, links: 8,
    cpus: 4, cpu_seconds: (performance.now() / 10_000) * (1 + (i % 7)), memory_bytes: (40 + (i % 11)) << 20,
    linked: steps.flatMap((s) => [id((i + s) % n), id((i + n - s) % n)]),
  }),
  "mpreg.activity": (i) => members[i].functions.map(({ name, locs }) => {
    const took = [0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 40 * ++asked, asked];
    return { name, locs, failed: 0, took, recent: { seconds: 60, took } };
  }),
};

export class Cluster {
  #node = 0;

  with({ node }) {
    const view = new Cluster();
    view.#node = node ? Number(node.slice(4)) : 0;
    return view;
  }

  async call(name) { return answers[name](this.#node); }

  close() {}
}
