// Elements of the page. Text from the cluster becomes text nodes and attributes, never markup.

import { patch } from "./patch.mjs";

const svgNames = new Set(["svg", "svg:a", "path", "circle", "rect", "text", "title"]);

/** Returns an element. Children may be elements, texts, lists of these, or null for nothing. */
export function el(name, attributes = {}, ...children) {
  const e = svgNames.has(name) ? document.createElementNS("http://www.w3.org/2000/svg", name.replace("svg:", "")) : document.createElement(name);
  for (const [key, value] of Object.entries(attributes)) {
    if (typeof value === "function") e.addEventListener(key, value);
    else if (value !== undefined && value !== null && value !== false) e.setAttribute(key, value === true ? "" : key === "title" ? inOrder(value) : value);
  }
  e.append(...children.flat(Infinity).filter((child) => child !== null && child !== undefined && child !== false).map(inOrder));
  return e;
}

/** Spells out the characters of a text that would reorder what follows them. It returns anything else unchanged. */
export function inOrder(text) {
  return typeof text === "string" ? text.replace(/[\u202a-\u202e\u2066-\u2069]/g, (c) => `\\u${c.charCodeAt(0).toString(16)}`) : text;
}

/**
 * Makes the children of an element equal to these, and touches only what differs. So focus, selection and
 * scroll positions stay, and a page whose cluster does not change is not drawn again. Listeners are not
 * carried over: what is shown this way consists of links.
 */
export function show(parent, ...children) {
  const wanted = el("div", {}, ...children).childNodes;
  patch(parent, [...wanted]);
}

export const count = (n, one, many = `${one}s`) => `${n.toLocaleString("en")} ${n === 1 ? one : many}`;

/** A duration in ms, with as many digits as one reads. */
export function time(ms) {
  if (ms === undefined) return "";
  const digits = (x) => (x < 10 ? x.toFixed(1) : x.toFixed(0));
  if (ms < 1) return `${digits(ms * 1000)} µs`;
  if (ms < 1000) return `${digits(ms)} ms`;
  if (ms < 60_000) return `${digits(ms / 1000)} s`;
  if (ms < 3_600_000) return `${Math.floor(ms / 60_000)} min`;
  return ms < 172_800_000 ? `${Math.floor(ms / 3_600_000)} h` : `${Math.floor(ms / 86_400_000)} d`;
}

export function bytes(n) {
  for (const unit of ["B", "KiB", "MiB"]) {
    if (n < 1024) return `${n < 10 && unit !== "B" ? n.toFixed(1) : Math.round(n)} ${unit}`;
    n /= 1024;
  }
  return `${n.toFixed(1)} GiB`;
}
