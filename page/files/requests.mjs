// The last requests that clients sent to the nodes, each as a waterfall of its commands.

import { heading } from "./console.mjs";
import { count, el, time } from "./dom.mjs";
import { codeName } from "./format.mjs";
import { isBeingRead } from "./patch.mjs";
import { hasFailed, highlights, isPoll, keepOpenInPlace } from "./records.mjs";
import { reachable } from "./watch.mjs";
import { waterfall } from "./waterfall.mjs";

const pause = 2000; // ms between two questions
const most = 50; // nodes that are asked, and requests that are shown

/** Returns the list, which is kept up to date until signal ends it. */
export function requestList(watch, signal) {
  const nodes = () => watch.members;
  const rows = el("div");
  const note = el("p", { class: "hint", role: "status" }, "…");
  const paused = el("p", { class: "hint" });
  const known = new Map(); // the elements of requests, so that an open one stays open
  let latest = []; // of all nodes, newest first
  const refilter = () => {
    known.clear();
    rows.replaceChildren();
    draw();
  };
  const failuresOnly = el("input", { type: "checkbox", change: refilter });
  const filter = el("label", { class: "check", hidden: true }, failuresOnly, "Only failures");
  const none = el("p", { class: "hint empty", hidden: true }, "No recent request has failed.");
  const ask = async (node) => {
    const list = await watch.client(node.id, { timeout: 5000, signal }).call("mpreg.requests");
    return list.filter((request) => !isPoll(request)).map((request) => ({ ...request, node, key: JSON.stringify([node.id, request.peer, request.request, request.start]) }));
  };
  const look = async () => {
    const { entry: own } = watch;
    const others = nodes().filter((node) => reachable(node) && node !== own).slice(0, most - 1);
    const answers = await Promise.allSettled(own ? [ask(own)] : []); // first, because its denial applies to all
    answers.push(...await Promise.allSettled(others.map(ask)));
    if (signal.aborted) return;
    const failure = answers.find((a) => a.status === "rejected")?.reason;
    const answered = answers.filter((a) => a.status === "fulfilled");
    note.className = answered.length === 0 && failure ? "failure" : "hint";
    note.textContent = answered.length === 0 ? failure?.message ?? "No nodes found yet."
      : `Requests that had several commands, failed, or took at least 100 ms, on ${count(answered.length, "node")}.`;
    const scrolled = rows.closest("dialog")?.scrollTop > 0 && !rows.querySelector("[open]");
    const reading = known.size > 0 && (scrolled || isBeingRead(rows));
    paused.textContent = reading ? "Paused while you read." : "Updated every 2 s.";
    latest = answered.flatMap((a) => a.value).sort((a, b) => Date.parse(b.start) - Date.parse(a.start));
    filter.hidden = answered.length === 0 && known.size === 0;
    if (!reading) keepOpenInPlace(rows, draw);
  };
  const draw = () => {
    const list = latest.filter((r) => !failuresOnly.checked || hasFailed(r)).slice(0, most);
    none.hidden = list.length > 0 || !failuresOnly.checked || filter.hidden;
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
  return el("div", {}, heading("Recent requests", note, paused), filter, el("div", { class: "requests" }, none, rows));
}

function entry(r, members) {
  const names = [...new Set(r.commands.map((c) => c.fun))];
  const place = el("div");
  const open = (e) => {
    if (e.target.open && !place.hasChildNodes()) place.append(waterfall(r.commands, members), more(r));
  };
  return el("details", { class: "request", toggle: open }, el("summary", {},
    el("span", {}, new Date(r.start).toLocaleTimeString([], { hour12: false })),
    el("b", {}, names.slice(0, 3).join(", "), names.length > 3 ? " …" : ""),
    el("span", { class: hasFailed(r) ? "failure" : "quiet" }, r.code ? codeName(r.code) : hasFailed(r) ? "partial answer" : "succeeded"),
    el("span", { class: "number" }, time(r.took_ms)),
    el("small", {}, `${r.caller || r.peer || "a program"} at ${r.node.name}`), highlights(r.commands, r.count, members)), place);
}

function more(r) {
  const left = r.count - r.commands.length;
  return el("p", { class: "hint" }, `Request ${r.request}${r.peer ? ` from ${r.peer}` : ""}${left > 0 ? `, and ${count(left, "more command")}` : ""}${r.trace_id ? `. Trace ID ${r.trace_id}` : ""}`);
}
