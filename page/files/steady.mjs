// @ts-check
// Lets an element take the height of its content, without moving a row that the user is about to click.

const aimingMS = 5000; // a pointer that has rested for longer must not keep new content out of sight

export class SteadyHeight {
  #element;
  #aimed = -Infinity;

  /** @param {HTMLElement} element */
  constructor(element) {
    this.#element = element;
    addEventListener("pointermove", ({ target, pointerType }) => {
      const atRow = pointerType !== "touch" && target instanceof Element && target.closest(".rows");
      this.#aimed = atRow ? performance.now() : -Infinity;
    });
  }

  /** Lets the next change take effect at once. */
  reset() { this.#aimed = -Infinity; }

  /** Call it before the content changes. It keeps the current height if the pointer has just moved over a table. */
  prepare() {
    const aiming = performance.now() - this.#aimed < aimingMS;
    this.#element.style.height = aiming ? `${this.#element.getBoundingClientRect().height}px` : "";
  }
}
