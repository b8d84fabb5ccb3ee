// Bun copies .env into process.env before the program starts. By its rules, a reference to an unset variable is
// empty, also in single quotes, and a line with an unterminated quote is valid.

import { load, nodeProcess } from "./platform.js";
import type { Variables } from "./expansion.js";

const bunReference = /\\\$|\$(?!$)\{?(\w*)(?::-([^}\\]*))?\}?/g;

/**
 * Returns the variables that Bun took from a .env file: those that the process did not inherit, and whose value is
 * the one that Bun makes of their line. Any other value comes from the program or from another file.
 */
export async function loadedByBun(file: Uint8Array, environment: Variables): Promise<string[]> {
  if (!nodeProcess?.versions.bun) return [];
  const { parseEnv } = await load("node:util");
  const lines = Object.entries(parseEnv(new TextDecoder().decode(file)) as Variables);
  const inherited = await inheritedNames();
  const resolve = (_: string, name?: string, fallback = "") => (name === undefined ? "$" : (environment[name] ?? fallback));
  return lines
    .filter(([name, text]) => !inherited.includes(name) && text?.replace(bunReference, resolve) === environment[name])
    .map(([name]) => name);
}

/** Returns the variables that the process was started with. Only Linux keeps them. */
async function inheritedNames(): Promise<string[]> {
  const { readFileSync } = await load("node:fs");
  try {
    return readFileSync("/proc/self/environ", "utf8").split("\0").map((entry) => entry.replace(/=[^]*/, ""));
  } catch {
    return [];
  }
}
