// @ts-check
// The list of problems. An entry keeps its place while it is being read, and remains for a while after it has ended.

import { diagnose } from "./diagnose.mjs";
import { el, show } from "./dom.mjs";
import { recentErrors } from "./errors.mjs";
import { clock } from "./format.mjs";
import { isBeingRead } from "./patch.mjs";
import { fragment } from "./scope.mjs";

/** @import { Problem } from "./diagnose.mjs" */
/** @import { RecentError } from "./errors.mjs" */
/** @import { Scope } from "./scope.mjs" */
/** @import { Snapshot } from "./snapshot.mjs" */

/** @typedef {Problem & {error?: RecentError}} Entry */

const keepEndedMS = 300_000;
const maxEntries = 200;

export class ProblemList {
  #container;
  /** @type {Entry[]} */
  entries = [];

  /** @param {HTMLElement} container */
  constructor(container) { this.#container = container; }

  /** The problems that have not ended. */
  get current() { return this.entries.filter((entry) => entry.ended === undefined); }

  /**
   * Takes in the problems of a snapshot.
   * @param {Snapshot} snapshot
   * @param {string} [_token]
   */
  async update(snapshot, _token) {
    const errors = recentErrors(snapshot);
    this.record(diagnose(snapshot, errors), errors, Date.now());
  }

  /** Whether a current problem would quote an error message if the caller could read them. */
  get needsMessages() { return this.current.some((problem) => problem.explains); }

  /**
   * @param {Problem[]} problems
   * @param {RecentError[]} errors newest first
   * @param {number} now
   */
  record(problems, errors, now) {
    /** @param {Problem} problem */
    const fresh = ({ ended = now }) => now - ended < keepEndedMS;
    const found = new Map(problems.filter(fresh).slice(0, maxEntries).map((problem) => [problem.key, { ...problem, error: latestError(problem, errors) }]));
    /** @type {Entry[]} */
    const known = this.entries.map((old) => {
      const entry = found.get(old.key);
      found.delete(old.key);
      // An earlier error that is no longer listed has become part of a current problem.
      return entry ?? { ...old, ended: old.kind === "recent" ? 0 : old.ended ?? now };
    });
    this.entries = [...known, ...found.values()];
    if (!isBeingRead(this.#container) || this.entries.length > 2 * maxEntries) {
      /** @param {Entry} entry */
      const rank = ({ ended, critical, kind }) => (ended !== undefined ? 3 : critical ? 0 : kind === "unknown" ? 2 : 1);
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
 * @param {Problem} problem
 * @param {RecentError[]} errors
 */
function latestError({ fun, shards, explains }, errors) {
  if (!explains) return undefined;
  /** @param {RecentError} error */
  const atShard = (error) => shards.length === 0 || shards.some(({ scope }) => scope.locs?.every((loc) => error.locs.includes(loc)));
  return errors.find((error) => (fun === undefined || error.fun === fun) && explains(error) && atShard(error));
}

/** @param {Entry} entry */
function item({ key, kind, critical, ended, title, detail, scope, error }) {
  const severity = ended !== undefined ? "ended" : critical ? "critical" : "warning";
  const earlier = kind === "recent"; // the page has not seen it end
  return el("li", { "data-key": key, class: severity },
    el("span", { class: `badge ${severity}` }, earlier ? kind : severity),
    el("a", { href: fragment(scope) }, title),
    el("p", {}, ended !== undefined && !earlier && `Until ${clock(ended)}. `, detail),
    error && el("code", { title: error.message }, error.message));
}
