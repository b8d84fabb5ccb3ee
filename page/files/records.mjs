// @ts-check
// Helps the list of recent requests to point out what went wrong, and to stay in place.

import { el, time } from "./dom.mjs";
import { codeName } from "./format.mjs";
import { codes } from "./mpreg.mjs";

/** @typedef {{name: string, fun: string, what: string, node?: string, duration_ms: number, code?: number}} CommandRecord */

const polled = new Set(["mpreg.peers", "mpreg.status", "mpreg.activity", "mpreg.requests"]);

/**
 * Reports whether a request is a poll, such as the UI's own. Polls of a node that is down would crowd out the rest.
 * @param {{commands: CommandRecord[]}} request
 */
export const isPoll = ({ commands }) => commands.length === 1 && commands.every(({ fun }) => polled.has(fun));

/**
 * Reports whether a request failed, or got a partial answer.
 * @param {{code?: number, commands: CommandRecord[]}} request
 */
export const hasFailed = ({ code, commands }) => Boolean(code) || commands.some(({ what }) => what === "failed");

/**
 * Returns a line for the first command that failed and one for the slowest. Cancellations are consequences, so they
 * are skipped.
 * @param {CommandRecord[]} commands
 * @param {number} total the number of commands in the request
 * @param {{id: string, name: string}[]} members
 */
export function highlights(commands, total, members) {
  if (total < 2) return [];
  /** @param {CommandRecord} command */
  const locate = ({ name, fun, node }) => `${name || fun}${node ? ` on ${members.find((m) => m.id === node)?.name ?? node}` : ""}`;
  const relevant = commands.filter(({ code }) => code !== codes.canceled);
  const failed = relevant.find(({ what }) => what === "failed");
  const [slowest] = relevant.filter(({ what }) => what !== "failed").sort((a, b) => b.duration_ms - a.duration_ms);
  return [
    failed && el("small", { class: "failure" }, `Failed: ${locate(failed)}`, failed.code && `, ${codeName(failed.code)}`),
    slowest && el("small", {}, `Slowest: ${locate(slowest)}, ${time(slowest.duration_ms)}`),
  ];
}

/**
 * Makes a change to a list, and scrolls its dialog so that the open entry in view stays where it is.
 * @param {HTMLElement} list
 * @param {() => void} change
 */
export function keepOpenInPlace(list, change) {
  const anchor = [...list.querySelectorAll("details[open]")].find((entry) => {
    const { top, bottom } = entry.getBoundingClientRect();
    return bottom > 0 && top < innerHeight;
  });
  const before = anchor?.getBoundingClientRect().top ?? 0;
  change();
  if (anchor) list.closest("dialog")?.scrollBy(0, anchor.getBoundingClientRect().top - before);
}
