// @ts-check
// The table of supervised workers.

import { bytes, count, el } from "./dom.mjs";
import { clock, percent, whole } from "./format.mjs";
import { fragment } from "./scope.mjs";
import { numberColumn } from "./table.mjs";

/** @import { Worker } from "./monitor.mjs" */
/** @import { Member, Snapshot } from "./snapshot.mjs" */
/** @import { Column, Content } from "./table.mjs" */

/** @typedef {{key: string, member: Member, worker: Worker, cpu: number | undefined}} WorkerRow */

/** @type {Record<string, string>} the node state whose mark a worker's state gets */
const marks = { running: "alive", starting: "suspect", restarting: "dead" };

/** @type {Column<WorkerRow>[]} */
const columns = [
  { title: "Worker", kind: "name", value: ({ worker }) => worker.command, cell: heading },
  {
    title: "State", kind: "status wide", value: ({ worker }) => worker.state,
    cell: ({ worker }) => el("span", { class: `state ${marks[worker.state] ?? "left"}` }, worker.state),
  },
  numberColumn("PID", ({ worker }) => worker.pid, String, { kind: "wide" }),
  numberColumn("CPU", ({ cpu }) => cpu, percent, { help: "Of the worker and its child processes. 100% is one core" }),
  numberColumn("Memory", ({ worker }) => worker.memory_bytes || undefined, bytes, { help: "Resident memory of the worker and its child processes" }),
  numberColumn("Restarts", ({ worker }) => worker.restarts, whole, { help: "Since its node started. A replacement is not a restart" }),
];

/**
 * Returns the workers of one node or of all, those with recent crashes first.
 * @param {Snapshot} snapshot
 * @param {string} [node]
 * @returns {Content<WorkerRow>}
 */
export function workerTable({ live, monitors }, node) {
  const rows = live.filter(({ id }) => node === undefined || id === node).flatMap((member) => {
    const monitor = monitors.get(member.id);
    return (monitor?.status?.workers ?? []).map((worker, slot) => ({ key: `${member.id}/${slot}`, member, worker, cpu: monitor?.workerCPU(slot) }));
  });
  return { columns, rows: rows.sort((a, b) => b.worker.recent_crashes - a.worker.recent_crashes), empty: "" };
}

/** @param {WorkerRow} row */
function heading({ member, worker }) {
  const { command, locs = [], recent_crashes: crashes, last_exit: exit, last_exit_at: exited } = worker;
  return [
    command, " ", el("span", { class: "quiet" }, locs.join(", "), " on "), el("a", { href: fragment({ node: member.id }) }, member.name),
    crashes > 0 && [" ", el("span", { class: "badge warning", title: "In the last 10 minutes" }, count(crashes, "crash", "crashes"))],
    exited && el("small", {}, `Last exit ${clock(exited)}: ${exit}`),
  ];
}
