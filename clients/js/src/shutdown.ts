// Stops a process's workers gracefully on SIGTERM, and when the node that supervises the process ends.

import { nodeProcess, readEnvironment } from "./platform.js";
import type { Cancel } from "./events.js";

/** The workers of one connection. */
export interface Stoppable {
  /** Returns when no caller waits for a response any longer. */
  leave(): Promise<unknown>;
  close(): void;
}

const watched = new Set<Stoppable>();
const exitGrace = 1000; // for the program to end by itself after its supervisor

// All copies of this module in a process use the first one's function, or each would exit when its own calls are done.
const sharedWatch = Symbol.for("mpreg.watchProcess");

export function watchProcess(workers: Stoppable): Cancel {
  const process: (NodeJS.Process & { [sharedWatch]?: typeof watch }) | undefined = nodeProcess;
  return process ? (process[sharedWatch] ??= watch)(process, workers) : () => {};
}

function watch(process: NodeJS.Process, workers: Stoppable): Cancel {
  const supervised = Boolean(readEnvironment()?.MPREG_SUPERVISED); // the node closes the standard input when it ends
  if (watched.size === 0) {
    process.prependOnceListener("SIGTERM", onTerminate);
    if (supervised) process.stdin.on("end", onSupervisorGone).resume();
  }
  watched.add(workers);
  return () => {
    if (!watched.delete(workers) || watched.size > 0) return;
    process.off("SIGTERM", onTerminate);
    if (supervised) process.stdin.off("end", onSupervisorGone).pause();
  };
}

// This listener runs first and only once, so any that remain are the program's, which then decides how to stop.
// A second signal ends the process at once.
function onTerminate(): void {
  if (nodeProcess?.listenerCount("SIGTERM") === 0) void stopAll().then(() => nodeProcess?.exit());
}

// A timer or a connection pool would keep the process running until it is killed.
function onSupervisorGone(): void {
  void stopAll().then(() => {
    if (nodeProcess?.listenerCount("SIGTERM") === 0) setTimeout(() => nodeProcess?.exit(), exitGrace).unref();
  });
}

// No connection closes before all have finished, because a function may use any of them.
async function stopAll(): Promise<void> {
  await Promise.all(Array.from(watched, (workers) => workers.leave()));
  for (const workers of watched) workers.close();
}
