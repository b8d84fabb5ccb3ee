// @ts-check
// Finds the current problems in a snapshot, and says where each one is.

import { count, time } from "./dom.mjs";
import { rejections } from "./errors.mjs";
import { abbreviate, clock, percent, rate, whole } from "./format.mjs";
import { codes } from "./mpreg.mjs";

/** @import { RecentError } from "./errors.mjs" */
/** @import { Figures } from "./figures.mjs" */
/** @import { Scope } from "./scope.mjs" */
/** @import { Group, Loss, Member, Snapshot } from "./snapshot.mjs" */

/**
 * @typedef {object} Problem
 * @property {string} key identifies it across snapshots
 * @property {string} kind its label
 * @property {boolean} critical
 * @property {string} title
 * @property {string} detail
 * @property {string} [fun]
 * @property {Group[]} shards the affected shards
 * @property {string[]} nodes the IDs of the affected nodes
 * @property {Scope} scope the narrowest view that covers it
 * @property {number} [ended] when it was last seen, if it is not current
 * @property {(error: RecentError) => boolean} [explains] selects the errors of the function that belong to it
 */

const minErrorShare = 0.01;
const criticalErrorShare = 0.25;
const slowFactor = 4; // two buckets of the latency histogram
const hungFactor = 10;
const minHungMS = 5000;

/**
 * Returns the problems, critical ones first.
 * @param {Snapshot} snapshot
 * @param {RecentError[]} errors newest first
 * @returns {Problem[]}
 */
export function diagnose(snapshot, errors) {
  const checks = [noProvider, unroutable, failing, timedOut, rejected, hung, slow];
  const functions = snapshot.cluster.list().filter(({ scope }) => !snapshot.isUnknown(scope.fun));
  const problems = checks.flatMap((check) => functions.flatMap((fun) => check(fun, snapshot) ?? []));
  const explained = new Set(problems.filter((p) => p.explains || p.kind === "no provider").map((p) => p.fun));
  const earlier = snapshot.measured ? earlierFailures(snapshot, errors.filter(({ fun, unknown }) => !unknown && !explained.has(fun))) : [];
  return [...problems, ...nodeProblems(snapshot), ...unknownFunctions(snapshot, errors), ...earlier]
    .sort((a, b) => Number(b.critical) - Number(a.critical));
}

/**
 * Returns one problem for all calls to unknown functions, so that they cannot crowd out other problems.
 * @param {Snapshot} snapshot
 * @param {RecentError[]} errors newest first
 * @returns {Problem[]}
 */
function unknownFunctions(snapshot, errors) {
  const called = snapshot.cluster.list().filter(({ scope, total }) => total.errors > 0 && snapshot.isUnknown(scope.fun));
  const latest = errors.find(({ unknown }) => unknown);
  /** @type {Omit<Problem, "kind" | "title" | "detail">} */
  const problem = { key: "unknown", critical: false, shards: [], nodes: [], scope: {}, explains: ({ unknown }) => unknown };
  if (called.length === 0) {
    if (!latest || !snapshot.measured) return [];
    return [{ ...problem, kind: "recent", ended: latest.time, title: "Calls to unknown functions", detail: `The latest was at ${clock(latest.time)}.` }];
  }
  const names = called.flatMap(({ scope }) => (scope.fun ? [scope.fun] : []));
  const fun = called.length === 1 ? names[0] : undefined;
  return [{
    ...problem, kind: "unknown", fun, scope: { fun },
    title: fun === undefined ? "Calls to unknown functions" : `${fun} is unknown`,
    detail: `${rate(called.reduce((n, { total }) => n + total.errors, 0))} calls/s fail. `
      + `No node has registered ${fun === undefined ? abbreviate(names) || "their names" : "this name"}.`,
  }];
}

/**
 * Returns the latest error of each function. It may be too rare for the rates to show, or older than the page.
 * @param {Snapshot} snapshot
 * @param {RecentError[]} errors newest first
 * @returns {Problem[]}
 */
function earlierFailures(snapshot, errors) {
  const latest = new Map(errors.toReversed().map((error) => [error.fun, error]));
  return [...latest.values()].reverse().map(({ fun, node, time }) => {
    const group = snapshot.group({ fun });
    return {
      key: `failing ${group.key}`, kind: "recent", critical: false, ended: time, fun, scope: group.scope, shards: [],
      nodes: snapshot.live.filter((m) => m.name === node).map((m) => m.id), explains: () => true,
      title: `${group.label} had errors`, detail: `The latest was at ${clock(time)}${node && ` on ${node}`}.`,
    };
  });
}

/**
 * Completes a problem of a function, and adds its location to the title.
 * @param {Group} fun
 * @param {Snapshot} snapshot
 * @param {Pick<Problem, "kind" | "critical" | "title" | "detail"> & Partial<Problem>} problem
 * @returns {Problem}
 */
function locate(fun, snapshot, { shards = [], nodes = [], ...problem }) {
  const named = shards.filter(({ scope }) => scope.locs?.length);
  const at = named.length > 0 ? ` at ${abbreviate(named.map((shard) => shard.label))}` : "";
  const on = nodes.length > 0 ? ` on ${abbreviate(nodes.map((id) => snapshot.nodeName(id)))}` : "";
  const scope = named.length === 1 && named[0] ? named[0].scope : { ...fun.scope, node: nodes.length === 1 ? nodes[0] : undefined };
  return { ...problem, key: `${problem.key ?? problem.kind} ${fun.key}`, title: `${fun.label} ${problem.title}${at}${on}`, fun: fun.scope.fun, shards, nodes, scope };
}

/**
 * Returns the shards and nodes of a function whose figures pass a test. Shards are omitted if all of several pass.
 * @param {Group} fun
 * @param {(figures: Figures) => boolean} test
 */
function affected(fun, test) {
  const shards = fun.list().filter(({ total }) => test(total));
  return {
    shards: shards.length > 1 && shards.length === fun.parts.size ? [] : shards,
    nodes: [...fun.nodes].filter(([, figures]) => test(figures)).map(([id]) => id),
  };
}

/** @param {number} partial */
const partialAnswers = (partial) => (partial > 0 ? ` ${rate(partial)} calls/s are missing from partial answers.` : "");

/** @typedef {(fun: Group, snapshot: Snapshot) => Problem | Problem[] | undefined} Check */

/**
 * Says how a shard lost its last provider.
 * @param {Loss} lost
 */
export function describeLoss({ cause, node, ms }) {
  const name = node || "its node";
  const event = { unregistered: `unregistered on ${name}`, disconnected: `a worker on ${name} disconnected` }[cause] ?? `${name} ${cause}`;
  return `${event} ${time(Math.max(ms, 1000))} ago`;
}

/** @type {Check} */
function noProvider(fun, snapshot) {
  const all = fun.list();
  return [...new Set(all.flatMap(({ lost }) => lost?.cause ?? []))].map((cause) => {
    const shards = all.filter(({ lost }) => lost?.cause === cause);
    const oldestFirst = shards.flatMap(({ lost }) => lost ?? []).sort((a, b) => b.ms - a.ms);
    const losses = [...new Map(oldestFirst.map((lost) => [lost.node, describeLoss(lost)])).values()];
    const errors = shards.reduce((n, { total }) => n + total.errors, 0);
    const partial = shards.reduce((n, { total }) => n + total.partial, 0);
    const hint = cause === "unregistered" ? ", or its worker stopped" : "";
    const effect = errors > 0 ? ` ${rate(errors)} calls/s fail.${partialAnswers(partial)}` : "";
    return locate(fun, snapshot, {
      key: `no provider ${cause}`, kind: "no provider", title: "has no provider", shards,
      critical: errors > 0 || cause === "died" || cause === "disconnected", // the other causes may be deliberate
      detail: `Last provider${losses.length > 1 ? "s" : ""}: ${abbreviate(losses)}${hint}.${effect}`,
    });
  });
}

/** @type {Check} */
function unroutable(fun, snapshot) {
  const shards = fun.list().filter(({ lost, total }) => !lost && total.unroutable > 0);
  const errors = shards.reduce((n, { total }) => n + total.unroutable, 0);
  if (errors === 0) return undefined;
  return locate(fun, snapshot, {
    kind: "unroutable", title: "is unroutable", shards,
    critical: fun.providers.size > 0 && errors >= criticalErrorShare * fun.total.calls,
    detail: `${rate(errors)} calls/s find no provider.`,
    explains: ({ code }) => code === codes.notFound || code === codes.unavailable,
  });
}

/** @type {Check} */
function failing(fun, snapshot) {
  const { calls, ownErrors: own, failures, unroutable, rejected, timedOut, partial } = fun.total;
  // Calls that time out or have invalid arguments also count as failures where they ran.
  if (own === 0 && failures <= 2 * (timedOut + rejected)) return undefined;
  /** @param {Figures} figures */
  const share = ({ failures, runs }) => (runs > 0 ? Math.min(failures / runs, 1) : 0);
  /** @param {Figures[]} list */
  const highest = (list) => list.reduce((max, figures) => Math.max(max, share(figures)), 0);
  const [worstNode, worstShard] = [highest([...fun.nodes.values()]), highest(fun.list().map((shard) => shard.total))];
  const worst = Math.max(worstNode, worstShard);
  const overall = calls > 0 ? own / calls : 0;
  if (Math.max(worst, overall) < minErrorShare) return undefined;
  // Background errors elsewhere must not dilute the location.
  const { nodes } = affected(fun, (figures) => share(figures) > worstNode / 4);
  const { shards } = affected(fun, (figures) => share(figures) > worstShard / 4);
  const there = worst > 0 ? `${nodes.length > 1 || shards.length > 1 ? "Up to " : ""}${percent(worst)} of the calls there fail. ` : "";
  const seen = own === 0 ? "Callers do not see these errors." : `Callers see ${rate(own)} errors/s, ${percent(overall)} of all its calls.`;
  const names = nodes.map((id) => snapshot.nodeName(id));
  return locate(fun, snapshot, {
    kind: "failing", title: "fails", shards, nodes, critical: Math.max(worst, overall) >= criticalErrorShare,
    detail: `${there}${seen}${unroutable + timedOut + rejected === 0 ? partialAnswers(partial) : ""}`,
    explains: ({ node, code }) => code !== codes.deadlineExceeded && code !== codes.notFound && !(rejected > 0 && rejections.has(code))
      && (names.length === 0 || names.includes(node)),
  });
}

/**
 * Returns a check for one kind of error that callers see.
 * @param {"timedOut" | "rejected"} field
 * @param {string} kind
 * @param {string} title
 * @param {(code: number) => boolean} hasCode
 * @returns {Check}
 */
function callerErrors(field, kind, title, hasCode) {
  return (fun, snapshot) => {
    /** @param {Figures} figures */
    const significant = (figures) => figures[field] > 0 && figures[field] >= minErrorShare * figures.calls;
    const { shards } = affected(fun, significant);
    if (shards.length === 0 && !significant(fun.total)) return undefined;
    const share = fun.total[field] / fun.total.calls;
    return locate(fun, snapshot, {
      kind, title, shards,
      critical: [fun, ...shards].some(({ total }) => total[field] >= criticalErrorShare * total.calls),
      detail: `${rate(fun.total[field])} calls/s, ${percent(share)} of all its calls.`,
      explains: ({ code }) => hasCode(code),
    });
  };
}

const timedOut = callerErrors("timedOut", "timed out", "times out", (code) => code === codes.deadlineExceeded);
const rejected = callerErrors("rejected", "rejected", "rejects calls", (code) => rejections.has(code));

/** @type {Check} */
function hung(fun, snapshot) {
  const { usualMS, oldestMS, unsuccessfulEver } = fun.total;
  const limit = Math.max(minHungMS, hungFactor * (usualMS ?? 0));
  if (oldestMS < limit) return undefined;
  const { shards, nodes } = affected(fun, (figures) => figures.oldestMS >= limit);
  const running = nodes.reduce((n, id) => n + fun.at(id).running, 0);
  return locate(fun, snapshot, {
    kind: "long-running", title: "may be hung", shards, nodes, critical: false,
    detail: `${count(running, "call")} running there, the oldest for ${time(oldestMS)}. `
      + (usualMS !== undefined ? `A call usually takes ${time(usualMS)}.`
        : unsuccessfulEver > 0 ? "Most earlier calls did not succeed." : "None has finished yet."),
  });
}

/**
 * Returns the items whose median latency is far above the typical one.
 * @template Item
 * @param {[Item, Figures][]} items
 */
function outliers(items) {
  const timed = items.flatMap(([item, { median, samples, runs, failures }]) =>
    (median === undefined ? [] : [{ item, median, samples, healthy: failures <= runs / 2 }]));
  const medians = timed.filter(({ healthy }) => healthy).map(({ median }) => median).sort((a, b) => a - b); // errors are often fast
  const typical = medians[Math.floor((medians.length - 1) / 2)] ?? Infinity;
  // A few calls can be slow by chance, so they must be much slower.
  const slow = timed.filter(({ median, samples }) => median >= slowFactor * typical && median - typical >= (samples >= 3 ? 50 : 1000));
  return { items: slow.map(({ item }) => item), typical, slowest: slow.reduce((max, { median }) => Math.max(max, median), 0) };
}

/** @type {Check} */
function slow(fun, snapshot) {
  const shards = outliers(fun.list().map((shard) => /** @type {[Group, Figures]} */ ([shard, shard.total])));
  const nodes = outliers([...fun.nodes]);
  const byShard = shards.items.length > 0;
  const { items, typical, slowest } = byShard ? shards : nodes;
  if (items.length === 0) return undefined;
  return locate(fun, snapshot, {
    kind: "slow", title: "is slow", critical: false, shards: shards.items,
    nodes: byShard ? [...new Set(shards.items.flatMap((shard) => [...shard.nodes.keys()]))] : nodes.items,
    detail: `Median ${items.length > 1 ? "up to " : ""}${time(slowest)}, against ${time(typical)} ${byShard ? "at its other locs" : "on its other nodes"}.`,
  });
}

/**
 * @param {Snapshot} snapshot
 * @returns {Problem[]}
 */
function nodeProblems(snapshot) {
  /** @type {(kind: string, members: Member[], detail: (member: Member) => string) => Problem[]} */
  const problem = (kind, members, detail) => {
    const [first] = members;
    if (!first) return [];
    const names = abbreviate(members.map((m) => m.name));
    return [{
      key: kind, kind, critical: kind === "dead", shards: [], nodes: members.map((m) => m.id), detail: detail(first),
      title: members.length === 1 ? `Node ${names} is ${kind}` : `${whole(members.length)} nodes are ${kind}: ${names}`,
      scope: { node: first.id },
    }];
  };
  const { members, monitors } = snapshot;
  const dead = members.filter((m) => m.state === "dead" && !snapshot.successor(m)).sort((a, b) => Date.parse(a.since) - Date.parse(b.since));
  const orphans = snapshot.cluster.list().flatMap((fun) => fun.list()
    .filter(({ lost }) => lost?.cause === "died" && dead.some((m) => m.name === lost.node))
    .map((shard) => (shard.scope.locs?.length ? `${fun.label} at ${shard.label}` : fun.label)));
  const silent = members.filter((m) => {
    const failure = monitors.get(m.id)?.failure;
    return m.state === "alive" && failure && failure.code !== codes.permissionDenied;
  });
  return [
    ...problem("dead", dead, (m) => `Since ${clock(m.since)}.${orphans.length > 0 ? ` No other node provides ${abbreviate(orphans)}.` : ""}`),
    ...problem("suspect", members.filter((m) => m.state === "suspect"), (m) => `Other nodes have not reached ${m.name} since ${clock(m.since)}.`),
    ...problem("not responding", silent, (m) => `Figures are incomplete: ${monitors.get(m.id)?.failure?.message}`),
  ];
}
