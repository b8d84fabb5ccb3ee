// The first view: how many there are, nodes and their links, and the functions.

import { count, el, show, time } from "./dom.mjs";
import { quantile, reachable } from "./watch.mjs";

const at = (id) => document.getElementById(id);
const rowsAtMost = 300; // functions that are shown; the filter finds the others
const labelled = 24; // nodes of a picture that has room for all names

export const callLink = (name) => `#call/${encodeURIComponent(name)}`;
const nodeLink = (member, chosen) => (member.id === chosen ? "#" : `#node/${member.id}`);

const rate = (x) => (x === 0 ? "0" : x < 0.1 ? "< 0.1" : x < 10 ? x.toFixed(1) : Math.round(x).toLocaleString("en"));
const clip = (text, n) => (text.length > n ? `${text.slice(0, n - 1)}…` : text);

/** Shows what a Watch knows. chosen is the id of the node that the functions are limited to, or undefined. */
export function overview(watch, chosen) {
  const functions = watch.functions();
  const activity = watch.activity();
  at("summary").hidden = at("nodes").hidden = watch.members.length === 0; // the caller may not see them
  if (watch.members.length > 0) {
    summary(watch, functions, activity);
    picture(watch, chosen);
    members(watch, chosen);
  }
  table(watch, functions, chosen);
}

function summary(watch, functions, activity) {
  const alive = watch.members.filter(reachable).length;
  const away = watch.members.filter((m) => m.state === "dead").length;
  const own = [...activity].filter(([name]) => !name.startsWith("mpreg.")).map(([, f]) => f);
  const total = (key) => own.reduce((n, f) => n + f[key], 0);
  const figure = (name, value, note, failure) => [el("div", {}, el("dt", {}, name),
    el("dd", { class: failure ? "failure" : undefined }, value, note ? el("small", {}, ` ${note}`) : null))];
  show(at("summary"),
    figure("Nodes", String(alive), away > 0 ? `${away} dead` : ""),
    figure("Functions", functions.length.toLocaleString("en")),
    figure("Calls/s", rate(total("calls"))),
    figure("Errors/s", rate(total("failed")), "", total("failed") > 0));
}

// Nodes stand on a circle, in the order of their names, so that a node keeps its place when its state changes.
function picture(watch, chosen) {
  const nodes = [...watch.members].sort((a, b) => a.name.localeCompare(b.name, "en", { numeric: true }));
  const many = nodes.length > labelled;
  const [middle, radius] = [170, nodes.length === 1 ? 0 : many ? 155 : 92];
  const places = new Map(nodes.map((m, i) => {
    const angle = (2 * Math.PI * i) / nodes.length - Math.PI / 2;
    return [m.id, { x: middle + radius * Math.cos(angle), y: middle + radius * Math.sin(angle), angle }];
  }));
  const links = watch.links().filter((ends) => ends.every((id) => places.has(id)));
  const lines = (some) => some.map(([a, b]) => {
    const [from, to] = [places.get(a), places.get(b)];
    return `M${from.x.toFixed(1)} ${from.y.toFixed(1)}L${to.x.toFixed(1)} ${to.y.toFixed(1)}`;
  }).join("");
  const heights = [...places.values()].map((p) => p.y);
  const [top, bottom] = [Math.min(...heights) - (many ? 6 : 30), Math.max(...heights) + (many ? 6 : 30)];
  show(at("picture"), el("svg", { viewBox: `0 ${top.toFixed(1)} ${2 * middle} ${(bottom - top).toFixed(1)}`, class: many ? "many" : "few" },
    el("path", { d: lines(links) }),
    el("path", { d: lines(links.filter((ends) => ends.includes(chosen))), class: "chosen" }),
    [...nodes].sort((a, b) => (b.state === "alive") - (a.state === "alive")).map((m) => { // the last ones are on top
      const { x, y, angle } = places.get(m.id);
      const small = many && m.state === "alive" && m.id !== chosen;
      return el("svg:a", { href: nodeLink(m, chosen), class: `${m.state}${m.id === chosen ? " chosen" : ""}`, tabindex: many ? -1 : undefined },
        el("title", {}, `${m.name}: ${m.state}`), el("circle", { cx: x, cy: y, r: small ? 2.6 : many ? 5 : 7 }),
        many ? null : label(m.name, x, y, nodes.length === 1 ? Math.PI / 2 : angle));
    })), el("p", { class: "hint" }, `${count(links.length, "connection")} between ${count(nodes.length, "node")}`));
}

// label writes a name outside the circle, on the side where its node stands.
function label(name, x, y, angle) {
  const [across, down] = [Math.cos(angle), Math.sin(angle)];
  const anchor = Math.abs(across) < 0.2 ? "middle" : across > 0 ? "start" : "end";
  return el("text", { x: x + 13 * across, y: y + 4 + (anchor === "middle" ? 18 : 13) * down, "text-anchor": anchor },
    clip(name, anchor === "middle" ? 30 : 11));
}

function members(watch, chosen) {
  const locs = watch.members.some((m) => m.resources.length > 0);
  show(at("members"), el("table", {}, el("thead", {}, el("tr", {},
    el("th", {}, "Node"), el("th", {}, "State"), locs ? el("th", { class: "wide" }, "Locs") : null, el("th", { class: "number" }, "Running"), el("th", { class: "number wide" }, "Waiting"),
    el("th", { class: "number wide" }, "Connections"), el("th", { class: "number" }, "Functions"), el("th", { class: "number wide" }, "Up"))),
  el("tbody", {}, watch.members.map((m) => {
    const status = reachable(m) ? watch.status(m.id) : undefined;
    const number = (value, more = "") => el("td", { class: `number${more}` }, value === undefined ? "" : value.toLocaleString("en"));
    return el("tr", { class: m.id === chosen ? "chosen" : undefined },
      el("td", { class: "name" }, el("a", { href: nodeLink(m, chosen) }, m.name)),
      el("td", {}, el("span", { class: `state ${m.state}` }, state(m, status))),
      locs ? el("td", { class: "locs wide", title: m.resources.join(", ") }, el("code", {}, m.resources.join(", "))) : null,
      number(status && Math.max(status.in_flight - 1, 0)), // without the call that asked
      number(status?.queued, " wide"), number(status?.link_kinds.nodes, " wide"),
      number(reachable(m) ? m.functions.length : undefined),
      el("td", { class: "number wide" }, status ? (status.uptime_seconds < 60 ? "< 1 min" : time(status.uptime_seconds * 1000)) : ""));
  }))));
}

function state(m, status) {
  if (m.state === "alive") return status && !status.ready ? "not ready" : "alive";
  const since = new Date(m.since).toLocaleTimeString([], { hour: "2-digit", minute: "2-digit", hour12: false });
  return m.state === "suspect" ? "suspect" : `${m.state} since ${since}`;
}

function table(watch, functions, chosen) {
  const words = at("filter").value.toLowerCase().split(/\s+/).filter(Boolean);
  const node = watch.members.find((m) => m.id === chosen);
  const activity = watch.activity((id) => !node || id === chosen);
  const alive = watch.members.filter(reachable).length;
  const found = functions.filter((f) => {
    const text = [f.name, ...f.offers.flatMap((o) => [...o.locs, ...o.nodes.map((m) => m.name)])].join(" ").toLowerCase();
    return words.every((word) => text.includes(word)) && (!node || f.offers.some((o) => o.nodes.includes(node)));
  });
  const shown = found.slice(0, rowsAtMost);
  if (shown.length === 0) {
    show(at("functions"), el("p", { class: "hint" }, functions.length > 0 ? "No functions match." : "No functions are registered yet. Every node has built-in functions, such as ",
      functions.length > 0 ? null : el("a", { href: callLink("echo") }, el("code", {}, "echo")), functions.length > 0 ? null : "."));
    return;
  }
  show(at("functions"), el("table", {}, el("thead", {}, el("tr", {}, el("th", {}, "Function"), el("th", {}, node ? [`At ${node.name} `, el("a", { href: "#", class: "all" }, "show all")] : "Where"),
    el("th", { class: "number" }, "Calls/s"), el("th", { class: "number wide" }, "Median"), el("th", { class: "number wide" }, "99 %"), el("th", { class: "number" }, "Errors/s"))),
  el("tbody", {}, shown.map((f) => {
    const { calls = 0, failed = 0, took = [] } = activity.get(f.name) ?? {};
    return el("tr", {}, el("td", { class: "name" }, el("a", { href: callLink(f.name) }, f.name), f.doc ? el("small", {}, f.doc) : null),
      el("td", {}, f.offers.filter((o) => !node || o.nodes.includes(node)).map((o) => el("div", {}, o.locs.length > 0 ? el("code", {}, o.locs.join(", ")) : null,
        el("span", { class: "quiet" }, o.locs.length > 0 ? " " : "", node ? (o.locs.length > 0 ? "" : "any loc") : where(o.nodes, alive))))),
      el("td", { class: "number" }, rate(calls)), el("td", { class: "number wide" }, time(quantile(took, 0.5)) || "–"),
      el("td", { class: "number wide" }, time(quantile(took, 0.99)) || "–"), el("td", { class: `number${failed > 0 ? " failure" : ""}` }, rate(failed)));
  }))), found.length > shown.length ? el("p", { class: "hint" }, `${found.length - shown.length} more: type a name into the filter.`) : null);
}

function where(nodes, alive) {
  if (nodes.length === alive && alive > 1) return `all ${alive} nodes`;
  const names = nodes.map((m) => m.name);
  return names.length <= 4 ? names.join(", ") : `${names.slice(0, 3).join(", ")} and ${names.length - 3} more`;
}
