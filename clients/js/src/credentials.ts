import { codes, fromWire, messageOf, notExecuted } from "./errors.js";
import { after, withTimeout } from "./events.js";
import type { Config } from "./config.js";
import type { Cancel } from "./events.js";
import type { Incoming } from "./protocol.js";

/** A token, optionally with its expiry as a Date or in milliseconds since 1970. The expiry of a JWT is read from it. */
export type Token = string | { token: string; expires?: Date | number };

export type TokenSource = string | (() => Token | Promise<Token>);

const recheckInterval = 60_000; // for a token whose expiry is unknown
const renewalRetryInterval = 2000;

/** Keeps one link authenticated. */
export class Credentials {
  /** The number of tokens that the node has accepted. */
  generation = 0;
  readonly #source: TokenSource;
  readonly #config: Config;
  readonly #present: (token: string) => Promise<Incoming>;
  #token?: string;
  #expires = NaN;
  #renewal?: Promise<void>;
  #cancelTimer?: Cancel;
  readonly #stopped = new AbortController();

  constructor(source: TokenSource, config: Config, present: (token: string) => Promise<Incoming>) {
    this.#source = source;
    this.#config = config;
    this.#present = present;
  }

  /** Gets a token and presents it, unless the node already has it. Throws an MpregError. */
  async authenticate(): Promise<void> {
    const { token, expires } = await this.#fetch();
    if (token !== this.#token) {
      const { error } = await this.#present(token);
      if (error) throw fromWire(error);
      this.#token = token;
      this.generation++;
    }
    this.#expires = expires;
    this.#schedule(recheckInterval);
  }

  /** Reports whether the node has a newer token than it had in a generation, after trying to get one if necessary. */
  async renew(generation = this.generation): Promise<boolean> {
    if (generation === this.generation && typeof this.#source === "function") {
      await (this.#renewal ??= this.#tryRenewal());
    }
    return generation !== this.generation;
  }

  stop(): void {
    this.#stopped.abort();
    this.#cancelTimer?.();
  }

  async #tryRenewal(): Promise<void> {
    try {
      await this.authenticate();
    } catch (error) {
      if (!this.#stopped.signal.aborted) this.#config.log(`cannot renew the token: ${messageOf(error)}`);
      this.#schedule(renewalRetryInterval);
    } finally {
      this.#renewal = undefined;
    }
  }

  async #fetch(): Promise<{ token: string; expires: number }> {
    if (typeof this.#source === "string") return { token: this.#source, expires: NaN };
    try {
      const result = await withTimeout(Promise.resolve(this.#source()), this.#config.connectTimeout, this.#stopped.signal);
      const { token, expires } = typeof result === "object" && result !== null ? result : { token: result, expires: undefined };
      if (typeof token !== "string" || token === "") throw new TypeError("the token function must return a non-empty string");
      return { token, expires: Number(expires ?? jwtExpiry(token)) };
    } catch (cause) {
      throw Object.assign(notExecuted(codes.unauthenticated, `cannot get a token: ${messageOf(cause)}`), { cause });
    }
  }

  // Each renewal waits for two thirds of the remaining time, so a source that caches its token is asked again.
  #schedule(fallback: number): void {
    this.#cancelTimer?.();
    if (this.#stopped.signal.aborted || typeof this.#source === "string") return;
    const left = this.#expires - Date.now();
    const delay = left > 0 ? Math.max((left * 2) / 3, 100) : left <= 0 ? renewalRetryInterval : fallback;
    this.#cancelTimer = after(delay, () => void this.renew());
  }
}

/** Returns the expiry of a JWT in milliseconds, or NaN for any other token. */
function jwtExpiry(token: string): number {
  try {
    const [, payload = ""] = token.split(".");
    return (JSON.parse(atob(payload.replaceAll("-", "+").replaceAll("_", "/"))) as { exp: number }).exp * 1000;
  } catch {
    return NaN;
  }
}
