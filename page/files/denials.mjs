// @ts-check
// Keeps the page from repeating a denied call. Each one counts as an error on the node, and goes to its audit log.

import { codes } from "./mpreg.mjs";

/** @import { CallError, Client } from "./monitor.mjs" */

export class Denials {
  /** @type {Map<string | undefined, Map<string, CallError>>} by node ID and function */
  #known = new Map();

  /**
   * Returns a client that answers a call with its earlier denial, if there was one.
   * @param {Client} client
   * @param {string} [node] the ID of the node that it calls. Omit it for the page's own node, whose denials apply to
   *   all nodes, because every call passes through it.
   * @returns {Client}
   */
  guard(client, node) {
    return { call: (fun, ...args) => this.#call(client, node, fun, args) };
  }

  /**
   * Forgets a node that is no longer a member.
   * @param {string} node
   */
  forget(node) { this.#known.delete(node); }

  /**
   * @param {Client} client
   * @param {string | undefined} node
   * @param {string} fun
   * @param {unknown[]} args
   */
  async #call(client, node, fun, args) {
    const earlier = this.#known.get(undefined)?.get(fun) ?? this.#known.get(node)?.get(fun);
    if (earlier) throw earlier;
    try {
      return await client.call(fun, ...args);
    } catch (e) {
      const failure = /** @type {CallError} */ (e);
      if (failure.code === codes.permissionDenied) this.#known.set(node, new Map(this.#known.get(node)).set(fun, failure));
      throw failure;
    }
  }
}
