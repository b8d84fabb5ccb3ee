// What the page knows of the cluster: it asks the nodes again and again, as long as the page is visible.

import { Catalogs } from "./catalogs.mjs";
import { Denials } from "./denials.mjs";
import { Monitor } from "./monitor.mjs";
import { codes } from "./mpreg.mjs";

const pause = 2000; // ms between two looks at the cluster
const most = 50; // nodes that are asked at each look, so that a large cluster does not work for the page
const atOnce = 8; // nodes that are asked at a time
const patience = 1000; // ms that the page waits for slow nodes before it draws the others

const sum = (list) => list.reduce((a, b) => a + b, 0);
const order = { dead: 0, suspect: 1, alive: 2, left: 3 }; // what needs a look comes first

export const reachable = (member) => member.state === "alive" || member.state === "suspect";

export class Watch {
  members = [];
  failure = undefined; // why the last look failed
  offered = []; // the functions, if the caller may not list the members
  monitors = new Map(); // by node ID
  #cluster; #changed; #stopped = false; #queue = []; #asking = 0; #denials = new Denials(); #catalogs = new Catalogs();

  /** Calls changed after each look, and waits for it. */
  constructor(cluster, changed) {
    this.#cluster = cluster;
    this.#changed = changed;
  }

  async run() {
    while (!this.#stopped) {
      if (document.hidden) await new Promise((resolve) => document.addEventListener("visibilitychange", resolve, { once: true }));
      this.failure = await this.#look().then(() => undefined, (e) => e);
      await this.#changed();
      const fresh = (m) => reachable(m) && (this.monitors.get(m.id)?.warmingUp ?? true);
      await new Promise((resolve) => setTimeout(resolve, !this.failure && this.members.some(fresh) ? pause / 4 : pause));
    }
  }

  stop() {
    this.#stopped = true;
    this.#queue = [];
  }

  async #look() {
    const view = this.#denials.guard(this.#cluster.with({ timeout: 5000, headers: this.#catalogs.headers }));
    const members = await view.call("mpreg.peers").catch(async (e) => {
      if (e.code === codes.permissionDenied) this.offered = await view.call("mpreg.functions"); // each caller may ask for its own
      throw e;
    });
    this.#catalogs.complete(members);
    this.entry = members[0];
    this.members = members.sort((a, b) => order[a.state] - order[b.state] || a.name.localeCompare(b.name, "en", { numeric: true }));
    const there = new Set(members.map((m) => m.id));
    for (const id of this.monitors.keys()) {
      if (there.has(id)) continue;
      this.monitors.delete(id);
      this.#denials.forget(id);
    }
    const asked = (m) => this.monitors.get(m.id)?.polled ?? 0;
    const { failure } = await this.#ask(this.entry);
    if (failure?.code === codes.permissionDenied) throw failure; // the caller may not ask any node
    const idle = (m) => reachable(m) && m !== this.entry && !this.monitors.get(m.id)?.polling;
    this.#queue = members.filter(idle).sort((a, b) => asked(a) - asked(b)).slice(0, most);
    const all = Promise.all(Array.from({ length: atOnce - this.#asking }, async () => {
      this.#asking++;
      while (this.#queue.length > 0) await this.#ask(this.#queue.shift());
      this.#asking--;
    }));
    await Promise.race([all, new Promise((resolve) => setTimeout(resolve, patience))]);
  }

  async #ask({ id, catalog }) {
    const monitor = this.monitors.get(id) ?? new Monitor();
    this.monitors.set(id, monitor);
    const brief = this.client(id, { timeout: 3000, headers: { "mpreg.call.idle": "omit" } });
    await monitor.poll(this.client(id, { timeout: 3000 }), brief, catalog);
    return monitor;
  }

  /** Returns a client for periodic calls to one node. It does not repeat a denied call. */
  client(id, settings) {
    return this.#denials.guard(this.#cluster.with({ ...settings, node: id }), id === this.entry.id ? undefined : id);
  }

  /** The last answer of a node to mpreg.status, or undefined. */
  status(id) { return this.monitors.get(id)?.status; }

  /** The links between nodes, each once, as pairs of ids. */
  links() {
    const all = new Map();
    const there = new Set(this.members.filter(reachable).map((m) => m.id));
    for (const id of there) {
      for (const other of this.status(id)?.linked ?? []) if (there.has(other)) all.set([id, other].sort().join(), [id, other]);
    }
    return [...all.values()];
  }
}

/** The time in ms that a share of the calls stayed below, from counts by powers of two. */
export function quantile(took, share) {
  let left = sum(took) * share;
  for (const [i, n] of took.entries()) {
    if (n > 0 && left <= n) return (i === 0 ? left / n : 2 ** (i - 1) * (1 + left / n)) / 1000;
    left -= n;
  }
  return undefined;
}
