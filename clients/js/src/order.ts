// The order in which URLs and addresses are dialed. The first connection follows the given order. Later ones choose at
// random, because the clients of a lost node probably have the same list and would all move to the same other node.

import { load, nodeProcess } from "./platform.js";
import type { LookupAddress } from "node:dns";
import type { LookupFunction } from "node:net";

export type AddressLookup = LookupFunction;

/**
 * Puts the URLs that were tried last. So one that hangs does not delay the next failover, and a series of short-lived
 * links visits every URL before it repeats one.
 */
export class URLOrder {
  #last: string[] = []; // tried by the last successful dial, ending with the one that connected
  #tried: string[] = []; // tried since the dial that opened the last stable link, oldest first
  /** From the last node that has named one. Only nodes know what it means. */
  home = "";

  get hasConnected(): boolean {
    return this.#last.length > 0;
  }

  /** Returns the order for a dial. The configured URLs may change from one dial to the next. */
  next(configured: readonly string[]): string[] {
    const untried = [...new Set(configured)].filter((url) => !this.#tried.includes(url));
    if (!this.hasConnected) return untried;
    return [...shuffled(untried), ...this.#tried.filter((url) => configured.includes(url))];
  }

  /** Records the URLs that a successful dial has tried. */
  connected(tried: string[]): void {
    this.#last = tried;
    this.#tried = [...this.#tried.filter((url) => !tried.includes(url)), ...tried];
  }

  /** Returns the subprotocol that lets a node decide whether the client should move. */
  subprotocol(configured: readonly string[], condition = ""): string {
    return `mpreg.move.${new Set(configured).size}.${this.home}.${condition}`;
  }

  /** Forgets all but the last dial. The nodes that were lost before it may be back. */
  markStable(): void {
    this.#tried = this.#last;
  }
}

/** Returns a replacement for dns.lookup that shuffles a host's addresses, or undefined in a browser. */
export async function shufflingLookup(): Promise<AddressLookup | undefined> {
  if (!nodeProcess) return undefined;
  const dns = (await load("node:dns")).default;
  return (host, options, callback) => {
    // A socket that asks for one address cannot fall back to another, so it gets the resolver's choice.
    if (!options.all) return dns.lookup(host, options, callback);
    dns.lookup(host, { ...options, all: true }, (error, addresses) => callback(error, error ? [] : shuffledAddresses(addresses)));
  };
}

/** Keeps the preferred family first, because the other may be unreachable. The socket alternates between them. */
function shuffledAddresses(addresses: LookupAddress[]): LookupAddress[] {
  const isPreferred = ({ family }: LookupAddress) => family === addresses[0]?.family;
  return [...shuffled(addresses.filter(isPreferred)), ...shuffled(addresses.filter((address) => !isPreferred(address)))];
}

export function shuffled<T>(values: T[]): T[] {
  const keyed = values.map((value) => ({ value, key: Math.random() }));
  return keyed.sort((a, b) => a.key - b.key).map(({ value }) => value);
}
