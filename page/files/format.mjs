// @ts-check
// Formats rates, times, error codes and lists of names.

import { codes } from "./mpreg.mjs";

/** Compares names, with shard=2 before shard=10. */
export const compareNames = new Intl.Collator("en", { numeric: true }).compare;

const integer = new Intl.NumberFormat("en", { maximumFractionDigits: 0 });
const timeOfDay = new Intl.DateTimeFormat("en", { timeStyle: "medium", hourCycle: "h23" });
const dayAndTime = new Intl.DateTimeFormat("en", { month: "short", day: "numeric", hour: "2-digit", minute: "2-digit", hourCycle: "h23" });

/** @param {number} n */
export const whole = (n) => integer.format(n);

/** @param {number} perSecond */
export function rate(perSecond) {
  if (perSecond === 0) return "0";
  if (perSecond < 0.1) return "< 0.1";
  return perSecond < 9.95 ? perSecond.toFixed(1) : whole(perSecond);
}

/** @param {number} fraction */
export const percent = (fraction) => (fraction > 0 && fraction < 0.01 ? "< 1%" : `${whole(100 * fraction)}%`);

/**
 * Formats a time in the browser's time zone, with the date unless it is today.
 * @param {string | number} when
 */
export function clock(when) {
  const date = new Date(when);
  return (date.toDateString() === new Date().toDateString() ? timeOfDay : dayAndTime).format(date);
}

/**
 * Joins the first few names and counts the rest.
 * @param {string[]} names
 * @param {number} [max]
 */
export function abbreviate(names, max = 3) {
  const sorted = names.toSorted(compareNames);
  return sorted.length <= max + 1 ? sorted.join(", ") : `${sorted.slice(0, max).join(", ")} and ${whole(sorted.length - max)} more`;
}

/**
 * Returns an error code with its name from the manual, such as "1001 not_found".
 * @param {number} code
 */
export function codeName(code) {
  const name = Object.entries(codes).find(([, value]) => value === code)?.[0];
  return name ? `${code} ${name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`)}` : `code ${code}`;
}
