import { codes, messageOf, notExecuted } from "./errors.js";
import { after, backoff, Deferred, onAbort } from "./events.js";
import { Link } from "./link.js";
import { shuffled, shufflingLookup } from "./order.js";
import { preloadWebSocket, redact } from "./socket.js";
import type { Config, Target } from "./config.js";
import type { MpregError } from "./errors.js";
import type { Cancel } from "./events.js";
import type { URLOrder } from "./order.js";
import type { Incoming } from "./protocol.js";

const dialStagger = 250;

/**
 * Returns the first link that opens, or throws an MpregError when every URL has failed once. It dials the next URL
 * as soon as one fails or has not responded for 250 ms. While it waits for those that do not respond, it keeps
 * redialing those that failed. Nodes that do not meet the condition decline.
 */
export async function dial(config: Config, order: URLOrder, signal: AbortSignal, condition = ""): Promise<Link> {
  const target = await readTarget(config);
  await preloadWebSocket(); // or the time that this takes would count against the first URL
  const lookup = order.hasConnected ? await shufflingLookup() : undefined;
  signal.throwIfAborted();
  const urls = order.next(target.urls);
  const untried = [...urls];
  const failures = new Map<string, MpregError>();
  const winner = new Deferred<Link>();
  const finished = new AbortController();
  const cleanups: Cancel[] = [onAbort(signal, () => winner.reject(signal.reason))];
  let cancelStagger: Cancel | undefined;

  function dialNext(): void {
    cancelStagger?.();
    const url = untried.shift();
    if (url === undefined) return;
    cancelStagger = after(dialStagger, dialNext);
    void attempt(url, 1);
  }

  async function attempt(url: string, count: number): Promise<void> {
    try {
      const link = await Link.open(url, target, config, finished.signal, { lookup, mobility: order.subprotocol(urls, condition) });
      if (finished.signal.aborted) link.close("another node responded first");
      else winner.resolve(link);
      finished.abort();
    } catch (error) {
      if (finished.signal.aborted) return;
      const failure = error as MpregError;
      failures.set(url, failure);
      if (failures.size === urls.length) return winner.reject(dialError(failures));
      if (count === 1) dialNext();
      if (failure.code === codes.unavailable) cleanups.push(after(backoff(count), () => void attempt(url, count + 1)));
    }
  }

  dialNext();
  try {
    const link = await winner.promise;
    order.connected(urls.slice(0, urls.indexOf(link.url) + 1));
    return link;
  } finally {
    finished.abort();
    cancelStagger?.();
    for (const cleanup of cleanups) cleanup();
  }
}

/** Returns a link to a node that meets the condition of a move message, if it finds one. */
export async function dialBetter(config: Config, order: URLOrder, current: Link, move: Incoming, signal: AbortSignal): Promise<Link | undefined> {
  const { condition, dials = 0 } = move;
  const target = await readTarget(config);
  const lookup = await shufflingLookup();
  const mobility = order.subprotocol(target.urls, condition);
  const others = shuffled(target.urls.filter((url) => url !== current.url)).slice(0, dials);
  for (const url of others.length > 0 ? others : Array<string>(dials).fill(current.url)) { // a sole URL may lead to another node each time
    if (current.state !== "active") break;
    const link = await Link.open(url, target, config, signal, { lookup, mobility }).catch(() => undefined);
    if (link) return link;
  }
  return undefined;
}

async function readTarget(config: Config): Promise<Target> {
  try {
    const target = await config.target();
    if (target.urls.length === 0) throw new Error("the list of URLs is empty");
    return target;
  } catch (error) {
    throw notExecuted(codes.invalidRequest, `cannot connect: ${messageOf(error)}`);
  }
}

/** Keeps the code of a rejection, so that callers can tell a bad token from an unreachable node. */
function dialError(failures: Map<string, MpregError>): MpregError {
  const errors = [...failures.values()];
  const rejection = errors.find(({ code }) => code !== codes.unavailable && code !== codes.invalidRequest);
  if (rejection) return rejection;
  const reasons = Array.from(failures, ([url, { message }]) => `${redact(url)}: ${message}`).join("; ");
  const transient = errors.some(({ code }) => code === codes.unavailable);
  return transient ? notExecuted(codes.unavailable, `no node answers: ${reasons}`) : notExecuted(codes.invalidRequest, `cannot connect to ${reasons}`);
}
