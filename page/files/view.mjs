// @ts-check
// Lays out the view of a scope: its figures, problems, charts and tables.

import { certificates, timeLeft } from "./certificates.mjs";
import { chart, milliseconds, perSecond } from "./chart.mjs";
import { bytes, count, el, show, time } from "./dom.mjs";
import { errorsDenied, ErrorTable, recentErrors, within } from "./errors.mjs";
import { abbreviate, percent, rate, whole } from "./format.mjs";
import { History } from "./history.mjs";
import { codes } from "./mpreg.mjs";
import { picture } from "./overview.mjs";
import { ProblemList } from "./problems.mjs";
import { callFragment, fragment } from "./scope.mjs";
import { Snapshot } from "./snapshot.mjs";
import { SteadyHeight } from "./steady.mjs";
import { Table } from "./table.mjs";
import { errorKinds, functionTable, memberTable, nodeState, providerTable, shardTable } from "./tables.mjs";
import { reachable } from "./watch.mjs";
import { workerTable } from "./workers.mjs";

/** @import { RecentError } from "./errors.mjs" */
/** @import { Scope } from "./scope.mjs" */
/** @import { Member } from "./snapshot.mjs" */
/** @import { Row } from "./tables.mjs" */
/** @import { Watch } from "./watch.mjs" */
/** @import { WorkerRow } from "./workers.mjs" */

/** @param {string} id */
function element(id) {
  const found = document.getElementById(id);
  if (!found) throw new Error(`index.html has no element ${id}`);
  return found;
}

/** @type {(id: string) => Table<Row>} */
const table = (id) => new Table(element(id));

export class View {
  #filter = /** @type {HTMLInputElement} */ (element("filter"));
  #tables = { functions: table("functions"), shards: table("shards"), providers: table("providers"), members: table("members") };
  /** @type {Table<WorkerRow>} */
  #workerTable = new Table(element("workers"));
  #errorTable = new ErrorTable(element("errors"), element("errors-note"));
  #problems = new ProblemList(element("problems"));
  #problemsHeight = new SteadyHeight(element("problems"));
  #history = new History();
  #snapshot = new Snapshot([], new Map(), []);
  /** @type {RecentError[]} */
  #errors = [];
  #shown = { view: "", filter: "" };

  /**
   * Takes in the results of a poll.
   * @param {Watch} watch
   * @param {string} [token]
   */
  async record(watch, token) {
    this.#snapshot = new Snapshot(watch.members, watch.monitors, watch.offered);
    this.#errors = recentErrors(this.#snapshot);
    this.#history.record(this.#snapshot, Date.now());
    await this.#problems.update(this.#snapshot, token, watch);
  }

  /**
   * @param {Watch} watch
   * @param {Scope} scope
   */
  draw(watch, scope) {
    const snapshot = this.#snapshot;
    const blind = snapshot.members.length === 0; // the caller may list only functions
    const { fun, locs } = scope;
    const group = snapshot.group(scope);
    this.#resetIfChanged(fragment(scope));
    const words = this.#filter.value.toLowerCase().split(/\s+/).filter(Boolean);
    const context = { snapshot, history: this.#history, problems: this.#problems.entries, scope, words };
    const sharded = fun !== undefined && !locs && group.list().some((shard) => shard.scope.locs?.length);

    this.#drawHeading(scope);
    if (reveal("health", !blind)) this.#drawHealth(scope);
    reveal("parts", fun === undefined || sharded);
    show(element("parts-title"), sharded ? "Shards" : "Functions");
    if (reveal("functions", fun === undefined)) this.#tables.functions.update(functionTable(context));
    if (reveal("shards", sharded)) this.#tables.shards.update(shardTable(context, group));
    reveal("node-section", !blind);
    if (reveal("providers", fun !== undefined)) this.#tables.providers.update(providerTable(context, group));
    if (reveal("nodes", fun === undefined && !blind)) {
      picture(watch, scope.node);
      this.#tables.members.update(memberTable(context));
    }
    const workers = workerTable(snapshot, scope.node);
    if (reveal("worker-section", fun === undefined && workers.rows.length > 0)) this.#workerTable.update(workers);
    if (reveal("error-section", !blind)) this.#errorTable.update(snapshot, this.#errors.filter(within(snapshot, scope)));
  }

  /** @param {string} view */
  #resetIfChanged(view) {
    if (view !== this.#shown.view) {
      this.#filter.value = "";
      for (const t of [...Object.values(this.#tables), this.#workerTable, this.#errorTable, this.#problemsHeight]) t.reset();
    } else if (this.#filter.value !== this.#shown.filter) {
      this.#tables.functions.reset();
      this.#tables.shards.reset();
    }
    this.#shown = { view, filter: this.#filter.value };
  }

  /** @param {Scope} scope */
  #drawHeading({ fun, locs, node }) {
    if (!reveal("scope", fun !== undefined || node !== undefined)) return;
    const snapshot = this.#snapshot;
    /** @type {[string, Scope][]} */
    const path = [["Cluster", {}]];
    if (fun !== undefined) path.push([fun, { fun }]);
    if (locs) path.push([snapshot.group({ fun, locs }).label, { fun, locs }]);
    if (node !== undefined) path.push([snapshot.nodeName(node), { node }]);
    const { registration, signatures } = snapshot.group({ fun });
    const disputed = reveal("signatures", signatures.size > 1);
    if (disputed) show(element("signatures"), [...signatures].map(([signature, providers]) => describeSignature(`${fun}${signature}`, providers)));
    show(element("path"), path.map(([name, target], i) => [i > 0 && el("span", { class: "quiet" }, " / "), el("a", { href: fragment(target) }, name)]));
    show(element("actions"), registration && el("a", { class: "button", href: callFragment(registration.name) }, "Call"));
    show(element("about"), fun === undefined ? describeNode(snapshot, node)
      : registration ? [!disputed && el("code", {}, fun, registration.signature), " ", registration.doc] : "No node provides this function.");
  }

  /** @param {Scope} scope */
  #drawHealth(scope) {
    const snapshot = this.#snapshot;
    const problems = this.#problems.current.filter((p) => !p.effect_of);
    const critical = problems.some((p) => p.critical);
    show(element("alarm"), problems.length > 0 && el("a", { href: "#", class: `badge ${critical ? "critical" : "warning"}` }, count(problems.length, "problem")));
    show(element("summary"), summary(snapshot, scope));
    const denied = [...snapshot.monitors.values()].some((m) => m.activityFailure?.code === codes.permissionDenied);
    const unexplained = errorsDenied(snapshot) && this.#problems.needsMessages;
    const { failure } = this.#problems;
    show(element("problems-note"), failure ?? (denied ? "Your token may not call mpreg.activity" : unexplained && "Your token may not read error messages"));
    this.#problemsHeight.prepare();
    this.#problems.draw(scope, failure ?? (snapshot.measured ? "No problems found." : "No call statistics yet."));

    const points = this.#history.points(scope);
    /** @type {(text: string, kind: string) => unknown} */
    const legend = (text, kind) => el("span", { class: `legend ${kind}` }, text);
    show(element("charts"),
      chart("Calls/s", points, [{ value: (p) => p.calls, kind: "calls" }], perSecond),
      chart(scope.node === undefined ? "Errors/s" : "Failed/s", points, [{ value: (p) => p.errors, kind: "errors" }], perSecond),
      chart(["Latency", legend("median", "calls"), legend("p99", "tail")], points,
        [{ value: (p) => p.p99, kind: "tail" }, { value: (p) => p.median, kind: "calls" }], milliseconds));
  }
}

/**
 * Shows or hides an element, and returns whether it is visible.
 * @param {string} id
 * @param {boolean} visible
 */
function reveal(id, visible) {
  element(id).hidden = !visible;
  return visible;
}

/**
 * @param {string} signature
 * @param {Set<Member>} providers
 */
function describeSignature(signature, providers) {
  return el("li", {}, el("code", {}, signature), el("span", { class: "quiet" }, ` on ${abbreviate([...providers].map((m) => m.name))}`));
}

/**
 * @param {Snapshot} snapshot
 * @param {string | undefined} id
 */
function describeNode(snapshot, id) {
  const member = snapshot.members.find((m) => m.id === id);
  if (!member) return "This node is not a member of the cluster. A node gets a new ID when it restarts.";
  const successor = snapshot.successor(member);
  const monitor = snapshot.monitors.get(member.id);
  const { version, mpreg_version: library } = monitor?.status ?? {};
  return [el("code", {}, member.id), ` ${nodeState(snapshot, member, monitor)}`,
    version && ` · version ${version}`, library && library !== version && `, with mpreg ${library}`,
    successor && [": ", el("a", { href: fragment({ node: successor.id }) }, reachable(successor) ? "show the running node" : "show its successor")]];
}

/**
 * @param {Snapshot} snapshot
 * @param {Scope} scope
 */
function summary(snapshot, scope) {
  const { fun, node } = scope;
  const group = snapshot.group(scope);
  const figures = group.at(node);
  const member = snapshot.live.find((m) => m.id === node);
  const monitor = member && snapshot.monitors.get(member.id);
  const { cpus, queued, links, memory_bytes: memory } = monitor?.status ?? {};
  const measured = node === undefined ? snapshot.measured : monitor?.measured;
  /** @type {(name: string, value: unknown, options?: {note?: string | false, bad?: boolean, help?: string}) => unknown} */
  const figure = (name, value, { note, bad, help } = {}) => el("div", { title: help }, el("dt", {}, name),
    el("dd", { class: bad && "failure" }, value, note && el("small", {}, ` ${note}`)));
  /** @type {(name: string, value: number, help?: string) => unknown} */
  const errors = (name, value, help) => figure(name, measured ? rate(value) : "–", { bad: value > 0, help });
  const dead = snapshot.members.filter((m) => m.state === "dead" && !snapshot.successor(m)).length;
  return [
    node === undefined && (fun === undefined ? figure("Nodes", whole(snapshot.live.length), { note: dead > 0 && `alive, ${dead} dead` })
      : figure("Nodes", whole(group.providers.size), { bad: group.providers.size === 0 })),
    figure("Calls/s", measured ? rate(figures.calls) : "–"),
    errors(node === undefined ? "Errors/s" : "Failed/s", figures.errors),
    node === undefined && errorKinds.map(({ title, field, help }) => errors(`${title}/s`, figures[field], help)),
    figure("Running", whole(figures.running), { note: figures.oldestMS > 0 && `oldest ${time(figures.oldestMS)}` }),
    node !== undefined && [
      figure("CPU", monitor?.cpu === undefined ? "–" : percent(monitor.cpu), { note: cpus !== undefined && `of ${whole(100 * cpus)}%` }),
      figure("Memory", memory === undefined ? "–" : bytes(memory)),
      fun === undefined && [
        figure("Queued", queued === undefined ? "–" : whole(queued)),
        figure("Connections", links === undefined ? "–" : whole(links)),
        figure("Registrations", member ? whole(member.functions.length) : "–"),
        member && certificates(member, monitor?.status).map(({ title, expiry }) => figure(title, timeLeft(expiry), { note: expiry > Date.now() && "left" })),
      ],
    ],
  ];
}
