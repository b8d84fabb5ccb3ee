// The commands of a request on a common time line.

import { bytes, el, time } from "./dom.mjs";

/** Returns a table of the commands that these events are about: where each ran, when, and what became of it. */
export function waterfall(events, members) {
  const names = new Map(members.map((m) => [m.id, m.name]));
  const ended = events.filter((e) => e.what !== "started").map((e) => ({ ...e, start: Math.max(e.t_ms - (e.duration_ms ?? 0), 0) }));
  const still = events.filter((e) => e.what === "started" && !ended.some((other) => other.name === e.name)).map((e) => ({ ...e, start: e.t_ms }));
  const end = Math.max(...events.map((e) => e.t_ms), 0.001);
  const rows = [...ended, ...still].sort((a, b) => a.start - b.start);
  return el("table", { class: "waterfall" }, el("thead", {}, el("tr", {},
    el("th", {}, "Command"), el("th", {}, "Node"), el("th", {}, ""),
    el("th", { class: "number wide", title: "Time from the start of the request until the command started" }, "Waited"),
    el("th", { class: "number" }, "Took"), el("th", { class: "number" }, "Result"))),
  el("tbody", {}, rows.map((e) => {
    const length = e.duration_ms ?? end - e.start;
    const width = Math.max(length, end / 100); // what is seen
    const percent = (x) => `${(100 * x) / end}%`;
    return el("tr", { class: e.what }, el("td", { class: "name" }, e.name || e.fun, e.fun && e.name && e.fun !== e.name ? el("small", {}, e.fun) : null), el("td", {}, names.get(e.node) ?? e.node ?? "none"),
      el("td", {}, el("svg", { "aria-hidden": "true" }, el("rect", { x: percent(Math.min(e.start, end - width)), width: percent(width), height: 12, rx: 1.5 }))),
      el("td", { class: "number wide" }, time(e.start)),
      el("td", { class: "number" }, e.what === "started" ? "canceled" : time(length)),
      el("td", { class: "number" }, e.what === "failed" ? el("span", { class: "failure" }, "failed") : e.what === "finished" ? bytes(e.bytes) : ""));
  })));
}
