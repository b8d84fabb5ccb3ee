// The last requests that clients sent to the nodes, each as a waterfall of its commands.

import { heading } from "./console.mjs";
import { count, el, time } from "./dom.mjs";
import { codeName } from "./format.mjs";
import { isBeingRead } from "./patch.mjs";
import { highlights, isPoll, keepOpenInPlace } from "./records.mjs";
import { reachable } from "./watch.mjs";
import { waterfall } from "./waterfall.mjs";

const pause = 2000; // ms between two questions
const most = 50; // nodes that are asked, and requests that are shown

/** Returns the list, which is kept up to date until signal ends it. nodes returns the members of the cluster. */
export function requestList(cluster, nodes, signal) {
  const rows = el("div");
  const note = el("p", { class: "hint", role: "status" }, "…");
  const paused = el("p", { class: "hint" });
  const known = new Map(); // the elements of requests, so that an open one stays open
  const look = async () => {
    const asked = nodes().filter(reachable).slice(0, most);
    const answers = await Promise.allSettled(asked.map(async (node) => {
      const list = await cluster.with({ node: node.id, timeout: 5000, signal }).call("mpreg.requests");
      return list.filter((request) => !isPoll(request)).map((request) => ({ ...request, node, key: JSON.stringify([node.id, request.peer, request.request, request.start]) }));
    }));
    if (signal.aborted) return;
    const failure = answers.find((a) => a.status === "rejected")?.reason;
    const answered = answers.filter((a) => a.status === "fulfilled");
    note.className = answered.length === 0 && failure ? "failure" : "hint";
    note.textContent = answered.length === 0 ? failure?.message ?? "No nodes found yet."
      : `Requests that had several commands, failed, or took at least 100 ms, on ${count(answered.length, "node")}.`;
    const scrolled = rows.closest("dialog")?.scrollTop > 0 && !rows.querySelector("[open]");
    const reading = known.size > 0 && (scrolled || isBeingRead(rows));
    paused.textContent = reading ? "Paused while you read." : "Updated every 2 s.";
    if (reading) return;
    const list = answered.flatMap((a) => a.value).sort((a, b) => Date.parse(b.start) - Date.parse(a.start)).slice(0, most);
    keepOpenInPlace(rows, () => draw(list));
  };
  const draw = (list) => {
    const shown = new Set(list.map((r) => r.key));
    for (const [key, row] of known) {
      if (!shown.has(key) && !row.open) {
        row.remove();
        known.delete(key);
      }
    }
    let before = null; // rows stay where they are, and new ones come between them
    for (const r of list) {
      if (!known.has(r.key)) {
        const row = entry(r, nodes());
        known.set(r.key, row);
        if (before) before.after(row);
        else rows.prepend(row);
      }
      before = known.get(r.key);
    }
  };
  const run = async () => {
    while (!signal.aborted) {
      if (!document.hidden) await look();
      await new Promise((resolve) => setTimeout(resolve, nodes().length === 0 ? pause / 20 : pause));
    }
  };
  run();
  return el("div", {}, heading("Recent requests", note, paused), el("div", { class: "requests" }, rows));
}

function entry(r, members) {
  const names = [...new Set(r.commands.map((c) => c.fun))];
  const partial = r.commands.some((c) => c.what === "failed");
  const place = el("div");
  const open = (e) => {
    if (e.target.open && !place.hasChildNodes()) place.append(waterfall(r.commands, members), more(r));
  };
  return el("details", { class: "request", toggle: open }, el("summary", {},
    el("span", {}, new Date(r.start).toLocaleTimeString([], { hour12: false })),
    el("b", {}, names.slice(0, 3).join(", "), names.length > 3 ? " …" : ""),
    el("span", { class: r.code || partial ? "failure" : "quiet" }, r.code ? codeName(r.code) : partial ? "partial answer" : "succeeded"),
    el("span", { class: "number" }, time(r.took_ms)),
    el("small", {}, `${r.caller || r.peer || "a program"} at ${r.node.name}`), highlights(r.commands, r.count, members)), place);
}

function more(r) {
  const left = r.count - r.commands.length;
  return el("p", { class: "hint" }, `Request ${r.request}${r.peer ? ` from ${r.peer}` : ""}${left > 0 ? `, and ${count(left, "more command")}` : ""}${r.trace_id ? `. Trace ID ${r.trace_id}` : ""}`);
}
