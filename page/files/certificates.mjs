// @ts-check
// Says when a node's certificates expire. Whether that is a problem is for the node to decide.

import { el, time } from "./dom.mjs";

/** @import { Status } from "./monitor.mjs" */
/** @import { Member } from "./snapshot.mjs" */

/** @type {Record<string, string>} */
const titles = { node: "Certificate", ca: "CA", client_ca: "Client CA" };

/**
 * Returns a node's certificates, the first to expire first. Its status shows a renewal first, but gossip has them
 * even if the node cannot be asked.
 * @param {Member} member
 * @param {Status} [status]
 */
export function certificates(member, status) {
  return Object.entries(status?.certificates ?? member.certificates ?? {})
    .map(([role, expiry]) => ({ title: titles[role] ?? role, expiry: Date.parse(expiry) }))
    .sort((a, b) => a.expiry - b.expiry);
}

/**
 * Shows the time that is left, with the date in a tooltip.
 * @param {number} expiry
 */
export function timeLeft(expiry) {
  const left = expiry - Date.now();
  const title = new Date(expiry).toISOString().replace(/T(.{5}).*/, " $1 UTC");
  return el("span", { title, class: left <= 0 && "failure" }, left > 0 ? time(left) : "expired");
}
