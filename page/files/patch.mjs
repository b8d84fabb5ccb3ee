// @ts-check
// Updates the DOM in place, so that a refresh preserves focus, selected text and scroll positions.

/** @param {Node} node */
const keyOf = (node) => (node instanceof Element ? node.getAttribute("data-key") : null);

/** Returns the selected text, or null. It forces a layout, so it is too slow to call for every node. */
function selectedRange() {
  const selection = getSelection();
  return selection?.type === "Range" ? selection.getRangeAt(0) : null;
}

/**
 * Reports whether the user appears to be reading an element: it is under the pointer, is scrolled, or has the
 * keyboard focus or selected text. Its rows must then stay in place.
 * @param {Element} element
 */
export function isBeingRead(element) {
  const touch = navigator.maxTouchPoints > 0 && matchMedia("(hover: none)").matches; // :hover remains after a tap
  return (!touch && element.matches(":hover")) || element.matches(":focus-visible, :has(:focus-visible)")
    || element.scrollTop > 0 || Boolean(selectedRange()?.intersectsNode(element));
}

/**
 * Makes the children of parent equal to wanted. Children with a data-key are matched by it, and others by position.
 * @param {Node} parent
 * @param {ChildNode[]} wanted
 * @param {Range | null} [selected]
 */
export function patch(parent, wanted, selected = selectedRange()) {
  const existing = [...parent.childNodes];
  const keyed = new Map(existing.map((node) => [keyOf(node), node]));
  const unkeyed = existing.filter((node) => keyOf(node) === null).values();
  const children = wanted.map((next) => {
    const key = keyOf(next);
    const old = key === null ? unkeyed.next().value : keyed.get(key);
    if (old?.nodeName !== next.nodeName) return next;
    update(old, next, selected);
    return old;
  });
  // Moving a node resets its focus and selection, so remove first: what keeps its order then need not move.
  const kept = new Set(children);
  for (const node of existing) if (!kept.has(node)) node.remove();
  let cursor = parent.firstChild;
  for (const node of children) {
    if (node === cursor) cursor = cursor.nextSibling;
    else parent.insertBefore(node, cursor);
  }
}

/**
 * Updates one node. Text and keyed rows stay unchanged while they are selected, so that they can be copied.
 * @param {ChildNode} old
 * @param {ChildNode} next
 * @param {Range | null} selected
 */
function update(old, next, selected) {
  if (old.isEqualNode(next)) return;
  if ((old instanceof Text || keyOf(old) !== null) && selected?.intersectsNode(old)) return;
  if (old instanceof Element && next instanceof Element) {
    for (const { name } of [...old.attributes]) if (!next.hasAttribute(name)) old.removeAttribute(name);
    for (const { name, value } of next.attributes) if (old.getAttribute(name) !== value) old.setAttribute(name, value);
    patch(old, [...next.childNodes], selected);
  } else {
    old.nodeValue = next.nodeValue;
  }
}
