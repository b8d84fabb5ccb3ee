// @ts-check
// Keeps the last few minutes of rates and latencies, for the charts.

import { fragment } from "./scope.mjs";

/** @import { Figures } from "./figures.mjs" */
/** @import { Scope } from "./scope.mjs" */
/** @import { Group, Snapshot } from "./snapshot.mjs" */

/** @typedef {{time: number, calls: number, errors: number, median?: number, p99?: number}} Point */

export const historyMS = 300_000;
const minStepMS = 1500;
const maxSeries = 2000; // per step; the narrowest scopes are left out first

export class History {
  /** @type {{time: number, points: Map<string, Point>}[]} */
  #steps = [];

  /**
   * @param {Snapshot} snapshot
   * @param {number} time
   */
  record(snapshot, time) {
    if (!snapshot.measured || Math.abs(time - (this.#steps.at(-1)?.time ?? 0)) < minStepMS) return;
    /** @type {Map<string, Point>} */
    const points = new Map();
    for (const [scope, { calls, errors, median, p99 }] of series(snapshot.cluster)) {
      if (calls > 0 || median !== undefined) points.set(fragment(scope), { time, calls, errors, median, p99 });
      if (points.size === maxSeries) break;
    }
    this.#steps = [...this.#steps.filter((step) => step.time < time && time - step.time <= historyMS), { time, points }];
  }

  /**
   * Returns the history of a scope, oldest first.
   * @param {Scope} scope
   * @returns {Point[]}
   */
  points(scope) {
    const key = fragment(scope);
    // Idle scopes are not stored. In a full step, an absent scope may not have been idle.
    return this.#steps.flatMap(({ time, points }) => points.get(key) ?? (points.size < maxSeries ? { time, calls: 0, errors: 0 } : []));
  }
}

/**
 * Yields the figures of every scope, from the widest to the narrowest.
 * @param {Group} cluster
 * @returns {Generator<[Scope, Figures]>}
 */
function* series(cluster) {
  const functions = [...cluster.parts.values()];
  for (const { scope, total } of [cluster, ...functions]) yield [scope, total];
  for (const [node, figures] of cluster.nodes) yield [{ node }, figures];
  for (const { parts } of functions) for (const { scope, total } of parts.values()) yield [scope, total];
  for (const { scope, nodes } of functions) for (const [node, figures] of nodes) yield [{ ...scope, node }, figures];
}
