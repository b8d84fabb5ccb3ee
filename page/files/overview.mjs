// The picture of the nodes and their connections.

import { count, el, show } from "./dom.mjs";
import { reachable } from "./watch.mjs";

const at = (id) => document.getElementById(id);
const labelled = 24; // nodes of a picture that has room for all names

const nodeLink = (member, chosen) => (member.id === chosen ? "#" : `#node/${member.id}`);

const clip = (text, n) => (text.length > n ? `${text.slice(0, n - 1)}…` : text);

// Nodes stand on a circle, in the order of their names, so that a node keeps its place when its state changes.
export function picture(watch, chosen) {
  const running = new Set(watch.members.filter(reachable).map((m) => m.name));
  const nodes = watch.members.filter((m) => reachable(m) || !running.has(m.name)).sort((a, b) => a.name.localeCompare(b.name, "en", { numeric: true }));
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
      return el("svg:a", { "data-key": m.id, href: nodeLink(m, chosen), class: `${m.state}${m.id === chosen ? " chosen" : ""}`, tabindex: many ? -1 : undefined },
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
