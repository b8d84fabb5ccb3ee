// @ts-check
// Sends what the page has read to its node, which finds the problems in it. See internal/diagnosis for the format.

import { isIdle } from "./monitor.mjs";
import { codes } from "./mpreg.mjs";
import { reachable } from "./watch.mjs";

/** @import { Monitor } from "./monitor.mjs" */
/** @import { Member, Snapshot } from "./snapshot.mjs" */
/** @import { Watch } from "./watch.mjs" */

/**
 * A problem as the node returns it.
 * @typedef {object} Finding
 * @property {string} key identifies it across samples
 * @property {string} kind its label
 * @property {boolean} critical
 * @property {string} title
 * @property {string} detail
 * @property {string} [function]
 * @property {string[][]} [shards] the locs of the affected shards
 * @property {string[]} [nodes] the IDs of the affected nodes
 * @property {string} [message] of its latest error
 * @property {boolean} [quotes] whether it can have a message
 * @property {string} [effect_of] the key of the problem that may have caused it
 */

/**
 * @typedef {object} Report
 * @property {Finding[]} [problems] the most urgent first
 * @property {string[]} [describe] the functions whose descriptions are wanted
 * @property {string} [witness] the ID of the node whose list of members is wanted
 */

/** @typedef {{id: string, recent_crashes?: number}} Crashes */
/** @typedef {{descriptions?: Record<string, unknown>, witnessed?: Crashes[]}} FollowUp */

const endpoint = new URL("problems", import.meta.url);
const timeoutMS = 5000;

/** Whether a sample has been too large. Idle entries serve only as baselines for latency, so the next ones omit them. */
let omitsIdle = false;

/**
 * Returns the problems of a snapshot, and the questions that it raises.
 * @param {Pick<Snapshot, "members" | "monitors">} snapshot
 * @param {FollowUp} answers to the previous questions
 * @param {string} [token]
 * @returns {Promise<Report>}
 */
export async function findProblems({ members, monitors }, answers, token) {
  const lists = [...new Set(members.map((member) => member.functions))]; // replicas share theirs
  const catalogs = lists.map((list) => list.map(({ name, locs, signature }) => ({ name, locs, signature })));
  const nodes = members.map((member) => ({ ...node(member, monitors.get(member.id)), catalog: lists.indexOf(member.functions) }));
  const text = JSON.stringify({ nodes, catalogs, ...answers }, (_, value) => (typeof value === "bigint" ? Number(value) : value));
  const body = await new Response(new Blob([text]).stream().pipeThrough(new CompressionStream("gzip"))).arrayBuffer();
  const headers = { "Content-Type": "application/gzip", ...(token && { Authorization: `Bearer ${token}` }) };
  const response = await fetch(endpoint, { method: "POST", headers, body, signal: AbortSignal.timeout(timeoutMS) });
  if (response.ok) return response.json();
  if (response.status === 413 && !omitsIdle) {
    omitsIdle = true;
    return findProblems({ members, monitors }, answers, token);
  }
  const plain = response.headers.get("Content-Type")?.startsWith("text/plain"); // a proxy may send a page
  throw new Error(plain ? (await response.text()).trim() : `HTTP ${response.status}`);
}

/**
 * Answers the questions of a report. One that fails leaves a problem less exact.
 * @param {Report} report
 * @param {Watch} watch
 * @returns {Promise<FollowUp>}
 */
export async function followUp({ describe = [], witness }, watch) {
  const headers = { "mpreg.call.catalogs": "*" }; // the crashes of the members are wanted, but not their functions
  /** @type {(id: string, fun: string, ...args: unknown[]) => Promise<unknown>} */
  const ask = (id, fun, ...args) => watch.client(id, { timeout: timeoutMS, headers }).call(fun, ...args).catch(() => []);
  const members = /** @type {Crashes[]} */ (witness ? await ask(witness, "mpreg.peers") : []);
  const descriptions = new Map();
  for (const name of describe) descriptions.set(name, await ask(watch.entry.id, "mpreg.describe", name));
  return {
    witnessed: members.filter((m) => m.recent_crashes).map(({ id, recent_crashes }) => ({ id, recent_crashes })),
    descriptions: Object.fromEntries(descriptions),
  };
}

/**
 * @param {Member} member
 * @param {Monitor | undefined} monitor
 */
function node(member, monitor) {
  const known = { member: { ...member, functions: undefined }, errors: monitor?.errors };
  if (!monitor || !reachable(member)) return known;
  const { status, failure } = monitor;
  const activity = omitsIdle ? monitor.activity.filter((entry) => !isIdle(entry)) : monitor.activity;
  return {
    ...known, status, activity, seconds: monitor.measured ? monitor.seconds : 0,
    failure: failure?.message, failures: failure?.code === codes.permissionDenied ? 0 : monitor.failures,
  };
}
