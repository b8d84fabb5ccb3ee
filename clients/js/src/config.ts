import { loadedByBun } from "./bun.js";
import { decodeTextFile, parseDotenv } from "./dotenv.js";
import { messageOf } from "./errors.js";
import { checkOptions, clusterOptionTypes, tlsOptionTypes } from "./options.js";
import { load, nodeProcess, readEnvironment } from "./platform.js";
import type { CborLibrary } from "./cbor.js";
import type { TokenSource } from "./credentials.js";
import type { Dotenv } from "./dotenv.js";
import type { Variables } from "./expansion.js";
import type { ClusterOptions, Log, TLSOptions } from "./options.js";

export type URLs = string | URL | readonly (string | URL)[];

/** Where and how to connect. */
export interface Target {
  urls: string[];
  token?: TokenSource;
  tls?: TLSOptions;
  clusterId?: string;
  /** The URLs that must not get the token, because the client has TLS settings that they would not use. */
  exposed: string[];
}

/** A client's options, completed from the environment if it was given no URL. */
export class Config {
  readonly cbor?: CborLibrary;
  readonly connectTimeout: number;
  readonly keepalive: number;
  readonly log: Log;
  readonly #urls?: string[];
  readonly #options: ClusterOptions;
  readonly #environment = readEnvironment();
  /** Set in a supervised worker, whose node takes indented lines for the rest of a stack trace. */
  #format?: (...parts: unknown[]) => string;

  constructor(urls: URLs | undefined, options: ClusterOptions) {
    checkOptions("Cluster", options, clusterOptionTypes);
    checkOptions("tls", options.tls, tlsOptionTypes);
    if (!nodeProcess && (options.tls ?? options.tokenFile)) throw new TypeError("the options tls and tokenFile need Node.js");
    for (const [name, value] of Object.entries(options.tls ?? {})) {
      if (typeof value === "string" && value !== "" && !value.includes("-----BEGIN")) throw new TypeError(`tls option "${name}" must be PEM text, not a file name`);
    }
    if (options.cbor && !options.cbor.Tagged) throw new TypeError('the cbor option must be the cborg module: import * as cbor from "cborg"');
    this.#urls = urls == null ? undefined : [urls].flat().flatMap(splitURLs);
    this.#options = { ...options };
    this.cbor = options.cbor;
    this.connectTimeout = options.connectTimeout ?? 10_000;
    this.keepalive = options.keepalive ?? 25_000;
    if (!(this.connectTimeout > 0 && this.keepalive >= 0)) throw new RangeError("connectTimeout must be positive, and keepalive not negative");
    this.log = (message, error) => {
      try {
        const parts: Parameters<Log> = error === undefined ? [`mpreg: ${message}`] : [`mpreg: ${message}`, error];
        if (options.log) options.log(...parts);
        else if (this.#format) console.error(this.#format(...parts).replaceAll("\n", "\n  "));
        else console.error(...parts);
      } catch {
        // A failing logger must not break the connection, and there is nowhere left to report it.
      }
    };
  }

  /** Reads the current settings. Files are read for each connection, so that rotated certificates take effect. */
  async target(): Promise<Target> {
    if (this.#environment?.MPREG_SUPERVISED) this.#format ??= (await load("node:util")).format;
    const { token, tokenFile, tls } = this.#options;
    const explicitToken = tokenSource(token, tokenFile);
    // The environment's credentials belong to the environment's cluster, so an explicit URL gets none of them.
    if (this.#urls) {
      const exposed = hasSettings(tls) ? exposedURLs(this.#urls) : [];
      return { urls: this.#urls, token: explicitToken, tls, clusterId: this.#environment?.MPREG_CLUSTER_ID, exposed };
    }
    if (!this.#environment) throw new Error("cannot read MPREG_URL from the environment; pass a URL, or run Deno with --allow-env");

    const environment = { ...this.#environment };
    const file = await this.#dotenv(environment);
    const variable = (name: string) => (environment[name] ?? fileVariable(file, name))?.trim();
    const get = (name: string) => variable(name)?.replace(/^(["'])(.+)\1$/, "$2") || undefined; // Docker keeps quotes
    const urls = splitURLs(get("MPREG_URL") ?? "ws://127.0.0.1:6747");
    const files = () => ({ ca: get("MPREG_CA") ?? get("MPREG_TLS_CA"), cert: get("MPREG_TLS_CERT"), key: get("MPREG_TLS_KEY") });
    const plain = exposedURLs(urls);
    return {
      urls,
      exposed: plain.length > 0 && (hasSettings(tls) || hasSettings(files())) ? plain : [],
      token: explicitToken ?? (variable("MPREG_TOKEN") || tokenSource(undefined, get("MPREG_TOKEN_FILE"))),
      tls: tls ?? (urls.some((url) => /^(wss|https):/i.test(url)) ? await readTLSFiles(files()) : undefined),
      clusterId: get("MPREG_CLUSTER_ID"),
    };
  }

  /** Reads .env, and unsets the variables of environment that are only Bun's reading of it. */
  async #dotenv(environment: Variables): Promise<Dotenv | undefined> {
    // A supervised worker gets all its settings from its node. The .env file has the node's own.
    if (!nodeProcess || environment.MPREG_SUPERVISED) return undefined;
    let bytes: Uint8Array;
    try {
      bytes = (await load("node:fs")).readFileSync(".env");
    } catch (error) {
      const { code } = error as { code?: string };
      if (code === "ENOENT" || code === "EISDIR") return undefined;
      // The file may name another node than the default.
      if (environment.MPREG_URL === undefined) throw unreadable(".env", error);
      this.log(`ignoring .env: ${messageOf(error)}`);
      return undefined;
    }
    try {
      for (const name of await loadedByBun(bytes, environment)) environment[name] = undefined;
      return parseDotenv(bytes, environment);
    } catch (error) {
      throw unreadable(".env", error);
    }
  }
}

function unreadable(file: string, cause: unknown): Error {
  return new Error(`cannot read ${file}: ${messageOf(cause)}`, { cause });
}

async function readTextFile(file: string): Promise<string> {
  const bytes = (await load("node:fs")).readFileSync(file);
  try {
    return decodeTextFile(bytes);
  } catch (error) {
    throw unreadable(file, error);
  }
}

function hasSettings(tls: TLSOptions | undefined): boolean {
  return Object.values(tls ?? {}).some(Boolean);
}

/** Returns the URLs that lead to another machine without TLS. */
function exposedURLs(urls: string[]): string[] {
  return urls.filter((text) => {
    try {
      const { protocol, hostname } = new URL(text); // which writes each address in one way
      return /^(ws|http):$/.test(protocol) && !/^(localhost|127(\.\d+){3}|\[::(1|ffff:7f\w\w:\w+)\])$/.test(hostname);
    } catch {
      return false; // dialing reports it
    }
  });
}

function fileVariable(file: Dotenv | undefined, name: string): string | undefined {
  const problem = file?.errors.get(name);
  if (problem) throw new Error(`cannot use ${name} in .env: ${problem}`);
  return file?.values.get(name);
}

/** Splits a comma-separated list. A comma that is not followed by a URL belongs to a path or a query. */
function splitURLs(list: string | URL): string[] {
  return String(list).split(/,(?=\s*(?:\w+:\/\/|,|$))/).map((url) => url.trim()).filter(Boolean);
}

function tokenSource(token: ClusterOptions["token"], file: string | undefined): TokenSource | undefined {
  if (token) return token;
  if (!file) return undefined;
  return async () => {
    const lines = (await readTextFile(file)).split("\n").map((line) => line.trim());
    const first = lines.find((line) => line !== "" && !line.startsWith("#"));
    if (!first) throw new Error(`${file} contains no token`);
    return first;
  };
}

async function readTLSFiles(files: Variables): Promise<TLSOptions | undefined> {
  const named = Object.entries(files).filter((entry): entry is [string, string] => entry[1] !== undefined);
  if (named.length === 0) return undefined;
  const options: Variables = {};
  for (const [option, file] of named) {
    options[option] = await readTextFile(file);
    if (!options[option]) throw new Error(`${file} is empty`); // which the runtime would take for an unset option
  }
  return options;
}
