// @ts-check
// The list of problems. An entry keeps its place while it is being read, and remains for a while after it has ended.

import { el, show } from "./dom.mjs";
import { clock } from "./format.mjs";
import { isBeingRead } from "./patch.mjs";
import { findProblems, followUp } from "./sample.mjs";
import { fragment } from "./scope.mjs";

/** @import { Finding, FollowUp, Report } from "./sample.mjs" */
/** @import { Scope } from "./scope.mjs" */
/** @import { Group, Snapshot } from "./snapshot.mjs" */
/** @import { Watch } from "./watch.mjs" */

/**
 * @typedef {object} Location
 * @property {string} [fun]
 * @property {Group[]} shards the affected shards
 * @property {string[]} nodes the IDs of the affected nodes
 * @property {Scope} scope the narrowest view that covers them
 */

/** @typedef {Omit<Finding, "shards"> & Location & {ended?: number}} Problem ended is when it was last seen, if it is not current */

const keepEndedMS = 300_000;
const maxEntries = 200;

export class ProblemList {
  #container;
  /** @type {Problem[]} */
  entries = [];
  /** @type {string | undefined} why the list is not current */
  failure;
  /** @type {FollowUp} */
  #answers = {};
  #asking = false;

  /** @param {HTMLElement} container */
  constructor(container) { this.#container = container; }

  /** The problems that have not ended. */
  get current() { return this.entries.filter((entry) => entry.ended === undefined); }

  /**
   * Takes in the problems of a snapshot.
   * @param {Snapshot} snapshot
   * @param {string | undefined} token
   * @param {Watch} watch
   */
  async update(snapshot, token, watch) {
    try {
      const report = snapshot.members.length > 0 ? await findProblems(snapshot, this.#answers, token) : {};
      const now = Date.now();
      this.#record((report.problems ?? []).map((finding) => locate(finding, snapshot, now)), now);
      this.failure = undefined;
      if (!this.#asking) void this.#followUp(report, watch); // a slow node must not delay the list
    } catch (e) {
      this.failure = `The list is not current: ${/** @type {Error} */ (e).message}`;
    }
  }

  /**
   * @param {Report} report
   * @param {Watch} watch
   */
  async #followUp(report, watch) {
    this.#asking = true;
    try {
      this.#answers = await followUp(report, watch);
    } finally {
      this.#asking = false;
    }
  }

  /** Whether a current problem would quote an error message if the caller could read them. */
  get needsMessages() { return this.current.some((problem) => problem.quotes); }

  /**
   * @param {Problem[]} problems
   * @param {number} now
   */
  #record(problems, now) {
    /** @param {Problem} problem */
    const fresh = ({ ended = now }) => now - ended < keepEndedMS;
    const found = new Map(problems.map((problem) => [problem.key, problem]));
    const failing = new Set(problems.filter(({ quotes, kind }) => quotes && kind !== "recent").map(({ fun }) => fun));
    const known = this.entries.map((old) => {
      const entry = found.get(old.key);
      found.delete(old.key);
      // An earlier error that is no longer listed is too old, or has become part of a current problem.
      const absorbed = old.kind === "recent" || old.quotes && old.ended === undefined && failing.has(old.fun);
      return entry ?? { ...old, ended: absorbed ? 0 : old.ended ?? now };
    });
    this.entries = [...known, ...found.values()];
    if (!isBeingRead(this.#container) || this.entries.length > 2 * maxEntries) {
      const positions = new Map(problems.map(({ key }, i) => [key, i])); // the node lists each cause before its effects
      /** @param {Problem} problem */
      const rank = ({ key }) => positions.get(key) ?? problems.length;
      this.entries = this.entries.filter(fresh).sort((a, b) => rank(a) - rank(b)).slice(0, maxEntries);
    }
  }

  /**
   * @param {Scope} scope
   * @param {string} empty what to show if the scope has no problems
   */
  draw(scope, empty) {
    const entries = this.entries.filter((entry) => concerns(entry, scope));
    show(this.#container, entries.length > 0 ? el("ul", {}, entries.map(item)) : el("p", { class: "hint empty" }, empty));
  }
}

/**
 * Reports whether a problem belongs in the view of a scope. One without shards affects all shards of its function.
 * @param {Problem} problem
 * @param {Scope} scope
 */
export function concerns({ fun, shards, nodes }, scope) {
  return (scope.fun === undefined || fun === scope.fun)
    && (scope.node === undefined || nodes.includes(scope.node))
    && (scope.locs === undefined || shards.length === 0 || hasShard(shards, fragment({ fun, locs: scope.locs })));
}

/** @type {WeakMap<Problem["shards"], Set<string>>} */
const shardKeys = new WeakMap();

/**
 * Reports whether a problem's shards include one. Each row of a table asks, and a problem may have thousands.
 * @param {Problem["shards"]} shards
 * @param {string} key
 */
export function hasShard(shards, key) {
  const keys = shardKeys.get(shards) ?? new Set(shards.map((shard) => shard.key));
  shardKeys.set(shards, keys);
  return keys.has(key);
}

/**
 * Ties a finding to the views of the page.
 * @param {Finding} finding
 * @param {Snapshot} snapshot
 * @param {number} now
 * @returns {Problem}
 */
function locate(finding, snapshot, now) {
  const { function: fun, nodes = [] } = finding;
  if (finding.kind === "recent") return { ...finding, fun, nodes, shards: [], scope: { fun }, ended: now };
  const shards = (finding.shards ?? []).map((locs) => snapshot.group({ fun, locs }));
  const [named, ...others] = shards.filter(({ scope }) => scope.locs?.length);
  const node = fun === undefined || nodes.length === 1 ? nodes[0] : undefined;
  return { ...finding, fun, nodes, shards, scope: named && others.length === 0 ? named.scope : { fun, node } };
}

/** @param {Problem} problem */
function item({ key, kind, critical, ended, title, detail, scope, message, effect_of }) {
  const severity = ended !== undefined ? "ended" : critical ? "critical" : "warning";
  const earlier = kind === "recent"; // the page has not seen it end
  return el("li", { "data-key": key, class: effect_of && ended === undefined ? `${severity} effect` : severity },
    el("span", { class: `badge ${severity}` }, earlier ? kind : severity),
    el("a", { href: fragment(scope) }, title),
    el("p", {}, ended !== undefined && !earlier && `Until ${clock(ended)}. `, detail),
    message && el("code", { title: message }, message));
}
