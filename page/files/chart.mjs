// @ts-check
// Small line charts of a history.

import { el } from "./dom.mjs";
import { clock } from "./format.mjs";
import { historyMS } from "./history.mjs";

/** @import { Point } from "./history.mjs" */

/**
 * @typedef {object} Line
 * @property {(point: Point) => number | undefined} value undefined leaves a gap
 * @property {string} kind its CSS class
 */

const [width, height] = [300, 40]; // of the view box; CSS stretches it
const minSpanMS = 30_000;
const maxStepMS = 15_000; // points further apart are not joined: the tab was hidden or the node was unreachable

/**
 * Returns lines over a common scale from 0 to their maximum.
 * @param {Point[]} points
 * @param {Line[]} lines
 */
export function sparkline(points, lines) {
  const end = points.at(-1)?.time ?? 0;
  const span = timeSpan(points);
  const top = maximum(points, lines) || 1;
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
 * Returns a sparkline with a caption that states its scale.
 * @param {unknown} title
 * @param {Point[]} points
 * @param {Line[]} lines
 * @param {(value: number) => string} format
 */
export function chart(title, points, lines, format) {
  const top = maximum(points, lines);
  return el("figure", {}, el("figcaption", {}, el("span", {}, title), el("span", {}, top > 0 && `peak ${format(top)}`)), sparkline(points, lines));
}

/**
 * Returns the labels of the time axis of a chart of these points.
 * @param {Point[]} points
 */
export function timeAxis(points) {
  const end = points.at(-1)?.time ?? Date.now();
  return el("p", { class: "axis" }, el("span", {}, clock(end - timeSpan(points))), el("span", {}, clock(end)));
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
