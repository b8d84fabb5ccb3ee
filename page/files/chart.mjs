// @ts-check
// Small line charts of a history.

import { el, time } from "./dom.mjs";
import { clock, rate } from "./format.mjs";
import { historyMS } from "./history.mjs";

/** @import { Point } from "./history.mjs" */

/**
 * @typedef {object} Line
 * @property {(point: Point) => number | undefined} value undefined leaves a gap
 * @property {string} kind its CSS class
 */

/**
 * @typedef {object} Unit
 * @property {(value: number) => string} format for a measured value
 * @property {(value: number) => string} label for a mark of the scale
 * @property {number} least the smallest end of the scale
 */

const exact = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 2 });

/** @type {Unit} */
export const perSecond = { format: rate, label: exact.format, least: 1 };
/** @type {Unit} */
export const milliseconds = { format: time, label: durationLabel, least: 0.1 };

const [width, height] = [300, 40]; // of the view box; CSS stretches it
const minSpanMS = 30_000;
const maxStepMS = 15_000; // points further apart are not joined: the tab was hidden or the node was unreachable

/**
 * Returns lines over a common scale that starts at 0.
 * @param {Point[]} points
 * @param {Line[]} lines
 * @param {number} [top] the end of the scale
 */
export function sparkline(points, lines, top = maximum(points, lines) || 1) {
  const end = points.at(-1)?.time ?? 0;
  const span = timeSpan(points);
  /** @param {Line} line */
  const path = ({ value }) => {
    let previous = -Infinity;
    return points.map((point) => {
      const y = value(point);
      const joined = point.time - previous <= maxStepMS;
      previous = y === undefined ? -Infinity : point.time;
      if (y === undefined) return "";
      const position = `${(width * (1 - (end - point.time) / span)).toFixed(1)} ${(height * (1 - y / top)).toFixed(1)}`;
      return joined ? `L${position}` : `M${position}h0`; // h0 makes a single point visible
    }).join("");
  };
  return el("svg", { class: "sparkline", viewBox: `0 0 ${width} ${height}`, preserveAspectRatio: "none", "aria-hidden": "true" },
    lines.map((line) => el("path", { class: line.kind, d: path(line) })));
}

/**
 * Returns a chart with labeled axes.
 * @param {unknown} title
 * @param {Point[]} points
 * @param {Line[]} lines
 * @param {Unit} unit
 */
export function chart(title, points, lines, { format, label, least }) {
  const peak = maximum(points, lines);
  const top = roundUp(Math.max(peak, least));
  const end = points.at(-1)?.time ?? Date.now();
  return el("figure", {},
    el("figcaption", {}, el("span", {}, title), el("span", {}, peak > 0 && `peak ${format(peak)}`)),
    el("p", { class: "scale" }, [label(top), label(top / 2), "0"].map((text) => el("span", {}, text))),
    sparkline(points, lines, top),
    el("p", { class: "axis" }, el("span", {}, clock(end - timeSpan(points))), el("span", {}, clock(end))));
}

/**
 * Returns the next number that makes a good end of a scale: both it and its half are round.
 * @param {number} value
 */
function roundUp(value) {
  const power = 10 ** Math.floor(Math.log10(value));
  return power * ([1, 2, 3, 4, 6, 8].find((step) => step * power >= value) ?? 10);
}

/** @param {number} ms */
function durationLabel(ms) {
  if (ms < 1) return `${exact.format(ms * 1000)} µs`;
  return ms < 1000 ? `${exact.format(ms)} ms` : `${exact.format(ms / 1000)} s`;
}

/**
 * A young history is stretched, so that it is readable soon after the page opens.
 * @param {Point[]} points
 */
function timeSpan(points) {
  return Math.min(Math.max((points.at(-1)?.time ?? 0) - (points[0]?.time ?? 0), minSpanMS), historyMS);
}

/**
 * @param {Point[]} points
 * @param {Line[]} lines
 */
function maximum(points, lines) {
  return Math.max(0, ...lines.flatMap(({ value }) => points.map((point) => value(point) ?? 0)));
}
