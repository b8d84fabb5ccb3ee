// Decides whether a failed request may be sent again. The rules are those of the Go client.

import { codes, MpregError } from "./errors.js";
import type { Executed } from "./errors.js";
import type { Link } from "./link.js";
import type { WireRequest } from "./protocol.js";

/**
 * - free: no command has started, and another node may accept the request.
 * - budgeted: no command has started, but the next node may be overloaded too.
 * - ifIdempotent: a command may have started, so it could run twice.
 * - never: the request would fail in the same way.
 */
export type RetryClass = "free" | "budgeted" | "ifIdempotent" | "never";

/** How long a link must last before its node counts as stable. */
export const minLinkAge = 1000;

/** Classifies a failure, and retires the link if its node is at fault. */
export function classify(request: WireRequest, link: Link, failure: MpregError): RetryClass {
  const fromNode = failure.details.command === undefined; // and not from a command, which may have run elsewhere
  if (fromNode && isOverload(failure) && link.target.urls.length > 1) {
    // If all nodes are overloaded, constant reconnecting would add to their load.
    if (performance.now() - link.openedAt >= minLinkAge) link.retire(failure.message);
    return link.state === "active" ? "never" : "budgeted";
  }
  if (failure.code !== codes.unavailable) return "never";
  if (isNodeLoss(failure)) link.retire(failure.message);
  if (failure.executed === "yes" && link.state === "active") return "never"; // the function itself returned the error
  if (foundNoTarget(failure) && link.state === "active") return "never"; // a healthy node has already tried the other providers
  return notStarted(request, failure) ? "free" : "ifIdempotent";
}

/** Reports whether the link was lost, or its node accepts no requests. */
export function isNodeLoss({ code, executed, details }: MpregError): boolean {
  return code === codes.unavailable && executed !== "yes" && (details.command === undefined || Boolean(details.draining));
}

/** A lost input differs from a missing provider, because repeating the request produces it again. */
function foundNoTarget({ executed, details }: MpregError): boolean {
  return executed === "no" && details.lost_result === undefined;
}

function isOverload({ code, executed, details }: MpregError): boolean {
  return code === codes.resourceExhausted && executed === "no" && (details.limit === "in_flight" || details.limit === "in_flight_bytes");
}

/**
 * Reports whether no command has started. A mistake would run a command twice, so the mere absence of partial is not
 * trusted for a graph or a fan-out: an error about one of its commands counts only if the node is draining.
 */
export function notStarted(request: WireRequest, { executed, details }: MpregError): boolean {
  if (executed !== "no" || details.partial) return false;
  if (details.command === undefined || details.draining) return true;
  return request.cmds?.length === 1 && !request.cmds[0]?.at_each && !request.cmds[0]?.for_each;
}

/** The failed attempts of one request. */
export class Attempts {
  count = 0;
  /** The failures of the attempts that may have started a command. The attempt limit bounds their number. */
  #started: MpregError[] = [];

  /** Records that an attempt has failed and will be repeated. */
  add(request: WireRequest, failure: MpregError): void {
    this.count++;
    if (!notStarted(request, failure)) this.#started.push(failure);
  }

  /** Returns the error for the caller, which must not understate what the earlier attempts may have done. */
  conclude(last: MpregError): MpregError {
    if (this.count === 0) return last;
    const executed = this.#executed(last);
    const partial = executed === "no" && this.#started.length > 0 ? { partial: true } : {};
    const error = new MpregError(last.code, last.message, { ...last.details, ...partial, executed, attempts: this.count + 1 });
    return "cause" in last ? Object.assign(error, { cause: last.cause }) : error;
  }

  /** Returns whether any attempt ran the command that the last error is about. */
  #executed(last: MpregError): Executed {
    const failures = [...this.#started, last];
    if (failures.some(({ executed }) => executed === "yes")) return "yes";
    return failures.every(({ executed, details }) => executed === "no" && details.command === last.details.command) ? "no" : "maybe";
  }
}

/** The time within which a second lost link to one URL suggests that its node keeps crashing. */
const crashLoopPeriod = 60_000;

/** Keeps retries from overwhelming a failing cluster: each call earns a tenth of a retry, up to 100 retries. */
export class RetryBudget {
  #tenths = 1000;
  /** When a link to each URL was last lost. */
  readonly #lostAt = new Map<string, number>();
  readonly #isolated = new WeakMap<Link, boolean>();

  /**
   * Reports whether a lost link is the first to its URL in a while, so that its requests move for free. Moving them adds
   * no load. But if a node keeps crashing, resending them all would be a retry storm.
   */
  isIsolatedLoss(link: Link): boolean {
    if (!this.#isolated.has(link)) {
      const now = performance.now();
      for (const [url, at] of this.#lostAt) if (now - at > crashLoopPeriod) this.#lostAt.delete(url);
      this.#isolated.set(link, !this.#lostAt.has(link.url));
      this.#lostAt.set(link.url, now);
    }
    return this.#isolated.get(link) === true;
  }

  deposit(): void {
    if (this.#tenths < 1000) this.#tenths++;
  }

  withdraw(): boolean {
    if (this.#tenths < 10) return false;
    this.#tenths -= 10;
    return true;
  }
}
