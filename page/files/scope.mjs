// @ts-check
// The part of the cluster that a view shows, and its URL fragment.

/**
 * The whole cluster, a node, a function, or a function at one node or one set of locs.
 * @typedef {object} Scope
 * @property {string} [fun]
 * @property {string[]} [locs]
 * @property {string} [node] the node's ID
 */

/** @param {string} text */
const encode = (text) => encodeURIComponent(text).replaceAll("%3D", "=");

/**
 * Decodes a part of a fragment. A part that was typed with a stray % is taken literally.
 * @param {string} text
 */
export function decode(text) {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}

/**
 * Returns the fragment of a scope, which also serves as its key.
 * @param {Scope} scope
 */
export function fragment({ fun, locs, node }) {
  const parts = [
    ...(fun === undefined ? [] : ["function", fun]),
    ...(locs === undefined ? [] : ["locs", ...locs]),
    ...(node === undefined ? [] : ["node", node]),
  ];
  return `#${parts.map(encode).join("/")}`;
}

/**
 * Returns the scope of a fragment. An unknown fragment selects the whole cluster.
 * @param {string} hash
 * @returns {Scope}
 */
export function parseFragment(hash) {
  const [view, name, part, ...rest] = hash.slice(1).split("/").map(decode);
  if (view === "node" && name) return { node: name };
  if (view !== "function" || !name) return {};
  if (part === "locs") return { fun: name, locs: rest };
  return part === "node" && rest[0] ? { fun: name, node: rest[0] } : { fun: name };
}

/** @param {string} fun */
export const callFragment = (fun) => `#call/${encode(fun)}`;
