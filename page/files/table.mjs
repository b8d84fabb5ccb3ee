// @ts-check
// A sortable table whose rows stay in place while it is being read.

import { el, show } from "./dom.mjs";
import { compareNames, whole } from "./format.mjs";
import { isBeingRead } from "./patch.mjs";

const maxRows = 500;

/**
 * @template Row
 * @typedef {object} Column
 * @property {string} title
 * @property {(row: Row) => unknown} cell the content
 * @property {(row: Row) => string | number | undefined} [value] what it sorts by; rows without a value come last
 * @property {string} [kind] CSS classes; a "number" column sorts in descending order first
 * @property {string} [help]
 */

/**
 * @template Row
 * @typedef {object} Content
 * @property {Column<Row>[]} columns
 * @property {Row[]} rows in the default order
 * @property {unknown} empty what to show if there are no rows
 */

/** @template {{key: string, kind?: string, children?: Row[]}} Row */
export class Table {
  #container;
  /** @type {Content<Row>} */
  #content = { columns: [], rows: [], empty: "" };
  /** @type {Row[]} */
  #shown = [];
  /** @type {{title: string, descending: boolean} | undefined} */
  #sort;

  /** @param {HTMLElement} container */
  constructor(container) {
    this.#container = container;
    container.addEventListener("click", ({ target }) => {
      const title = target instanceof Element ? target.closest("th button")?.textContent : undefined;
      if (title) this.#sortBy(title);
    });
  }

  /** Forgets the rows and the scroll position, for when the user asks for other rows. */
  reset() {
    this.#shown = [];
    this.#container.scrollTop = 0;
  }

  /** @param {Content<Row>} content */
  update(content) {
    this.#content = content;
    const rows = this.#sorted();
    this.#draw(isBeingRead(this.#container) ? keepOrder(this.#shown, rows) : rows);
  }

  /**
   * Cycles through a column's natural order, the reverse, and the table's default order.
   * @param {string} title
   */
  #sortBy(title) {
    const descending = this.#content.columns.find((c) => c.title === title)?.kind?.includes("number") ?? false;
    if (this.#sort?.title !== title) this.#sort = { title, descending };
    else this.#sort = this.#sort.descending === descending ? { title, descending: !descending } : undefined;
    this.reset();
    this.#draw(this.#sorted());
  }

  #sorted() {
    const { columns, rows } = this.#content;
    const value = columns.find((c) => c.title === this.#sort?.title)?.value;
    if (!value) return rows;
    const direction = this.#sort?.descending ? -1 : 1;
    return rows.toSorted((first, second) => {
      const [a, b] = [value(first), value(second)];
      if (a === undefined || b === undefined) return Number(a === undefined) - Number(b === undefined);
      return direction * (typeof a === "number" && typeof b === "number" ? a - b : compareNames(String(a), String(b)));
    });
  }

  /** @param {Row[]} rows */
  #draw(rows) {
    const { columns, empty } = this.#content;
    this.#shown = rows.slice(0, maxRows);
    if (rows.length === 0) {
      show(this.#container, el("p", { class: "hint empty" }, empty));
      return;
    }
    /** @param {Row} row */
    const tr = (row) => el("tr", { "data-key": row.key, class: row.kind }, columns.map((c) => el("td", { class: c.kind }, c.cell(row))));
    const omitted = rows.length - this.#shown.length;
    show(this.#container,
      el("table", { class: "data" },
        el("thead", {}, el("tr", {}, columns.map((c) => this.#header(c)))),
        el("tbody", {}, this.#shown.map((row) => [row, ...row.children ?? []].map(tr)))),
      omitted > 0 && el("p", { class: "hint empty" }, `${whole(omitted)} more. Sort or filter to find them.`));
  }

  /** @param {Column<Row>} column */
  #header({ title, value, kind, help }) {
    const order = this.#sort?.title === title && (this.#sort.descending ? "descending" : "ascending");
    return el("th", { scope: "col", class: kind, title: help, "aria-sort": order }, value ? el("button", { type: "button" }, title) : title);
  }
}

/**
 * @template Row
 * @param {string} title
 * @param {(row: Row) => number | undefined} value
 * @param {(value: number) => string} format
 * @param {{kind?: string, help?: string, bad?: boolean}} [options] bad highlights any value but 0
 * @returns {Column<Row>}
 */
export function numberColumn(title, value, format, { kind = "", help, bad } = {}) {
  /** @param {Row} row */
  const cell = (row) => {
    const n = value(row);
    return el("span", { class: !n ? "zero" : bad && "failure" }, n === undefined ? "–" : format(n));
  };
  return { title, kind: `number ${kind}`, help, value, cell };
}

/**
 * Returns the current rows in the order of those shown. New rows go last, and removed ones remain, marked as gone.
 * @template {{key: string, kind?: string, children?: Row[]}} Row
 * @param {Row[]} shown
 * @param {Row[]} current
 * @returns {Row[]}
 */
export function keepOrder(shown, current) {
  const pending = new Map(current.map((row) => [row.key, row]));
  const kept = shown.map((old) => {
    const row = pending.get(old.key);
    pending.delete(old.key);
    if (!row) return { ...old, kind: "gone" };
    // A new child would push down the rows below it.
    return old.children ? { ...row, children: keepOrder(old.children, row.children ?? []).slice(0, old.children.length) } : row;
  });
  return [...kept, ...pending.values()];
}
