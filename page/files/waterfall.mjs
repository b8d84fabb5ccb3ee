// The commands of a request on a common time line.

import { bytes, el, time } from "./dom.mjs";
import { codes } from "./mpreg.mjs";

const mostRows = 200; // a fan-out can have 250,000 elements

/** Returns the rows that fit: the first of each function, then the failed, unfinished and longest ones. */
function notable(rows) {
  if (rows.length <= mostRows) return rows;
  const first = new Map();
  for (const e of rows) if (!first.has(e.fun)) first.set(e.fun, e);
  const rank = (e) => (e.what === "failed" ? 2 : e.what === "started" ? 1 : 0);
  const ranked = [...rows].sort((a, b) => rank(b) - rank(a) || (b.duration_ms ?? 0) - (a.duration_ms ?? 0));
  return [...new Set([...[...first.values()].slice(0, mostRows / 2), ...ranked.slice(0, mostRows)])].slice(0, mostRows);
}

/**
 * Says what a command waits for besides its arguments.
 * @param {{after?: unknown, refs?: Record<string, unknown[]>} | null} command
 */
function awaited(command) {
  const order = Array.isArray(command?.after) && command.after.length > 0 ? [`after ${command.after.join(", ")}`] : [];
  const locs = Object.entries(command?.refs ?? {}).filter(([pointer]) => /^\/at(\/|$)/.test(pointer));
  return [...order, ...locs.map(([pointer, ref]) => `${pointer.slice("/at/".length) || "loc"} from ${ref?.[0]}`)].join("; ");
}

/** Returns a table of the commands that these events are about: where each ran, when, and what became of it. */
export function waterfall(events, members, cmds = []) {
  const after = new Map(cmds.map((c) => [c?.name, awaited(c)]));
  const names = new Map(members.map((m) => [m.id, m.name]));
  const ended = events.filter((e) => e.what !== "started").map((e) => ({ ...e, start: Math.max(e.t_ms - (e.duration_ms ?? 0), 0) }));
  const over = new Set(ended.map((e) => e.name));
  const still = events.filter((e) => e.what === "started" && !over.has(e.name)).map((e) => ({ ...e, start: e.t_ms }));
  const end = events.reduce((latest, e) => Math.max(latest, e.t_ms), 0.001);
  const rows = notable([...ended, ...still]).sort((a, b) => a.start - b.start);
  const all = ended.length + still.length;
  const failed = ended.filter((e) => e.what === "failed").length;
  const slowest = ended.reduce((a, e) => (e.what === "finished" && e.duration_ms > (a?.duration_ms ?? 0) ? e : a), undefined);
  const note = `Showing ${rows.length} of ${all} commands and elements; ${failed} failed in total.`;
  return el("table", { class: "waterfall" }, el("thead", {}, el("tr", {},
    el("th", {}, "Command"), el("th", {}, "Node"), el("th", {}, ""),
    el("th", { class: "number wide", title: "Time from the start of the request until the command started" }, "Waited"),
    el("th", { class: "number" }, "Took"), el("th", { class: "number" }, "Result"))),
  el("tbody", {}, rows.map((e) => {
    const length = e.duration_ms ?? end - e.start;
    const width = Math.max(length, end / 100); // what is seen
    const earlier = after.get(e.name) ?? after.get(e.name?.split("[")[0]);
    const percent = (x) => `${(100 * x) / end}%`;
    return el("tr", { class: e === slowest && all > 1 ? "slowest" : e.code === codes.canceled ? "started" : e.what }, el("td", { class: "name" }, e.name || e.fun, e.fun && e.name && e.fun !== e.name ? el("small", {}, e.fun) : null, earlier ? el("small", {}, earlier) : null), el("td", {}, names.get(e.node) ?? e.node ?? "none"),
      el("td", {}, el("svg", { "aria-hidden": "true" }, el("rect", { x: percent(Math.min(e.start, end - width)), width: percent(width), height: 12, rx: 1.5 }))),
      el("td", { class: "number wide" }, time(e.start)),
      el("td", { class: "number" }, e.what === "started" ? "canceled" : time(length)),
      el("td", { class: "number" }, e.code === codes.canceled ? "canceled" : e.what === "failed" ? el("span", { class: "failure" }, "failed") : e.what === "finished" ? bytes(e.bytes) : ""));
  })),
  rows.length < all ? el("tfoot", {}, el("tr", {}, el("td", { colspan: 6, class: "hint" }, note))) : null);
}
