// @ts-check
// Keeps the members' lists of functions, so that the page fetches one only when it has changed, and once for all replicas.

/** @import { Member } from "./snapshot.mjs" */

const maxDigests = 480; // that fit into the value of a header

export class Catalogs {
  /** @type {Map<string, Member["functions"]>} by digest */
  #known = new Map();

  /** The headers for the next call of mpreg.peers. */
  get headers() { return { "mpreg.call.catalogs": [...this.#known.keys()].slice(0, maxDigests).join(",") }; }

  /**
   * Fills in the functions that the node has omitted. If an interceptor has made it send the whole listing, there are no digests.
   * @param {(Member & {catalog?: string})[]} members in the order of the response
   */
  complete(members) {
    const previous = this.#known;
    this.#known = new Map();
    for (const member of members) {
      if (!member.catalog) continue;
      member.functions = this.#known.get(member.catalog) ?? previous.get(member.catalog) ?? member.functions;
      this.#known.set(member.catalog, member.functions);
    }
  }
}
