/** The process, or undefined in a browser, where a bundler may define a process without versions. */
export const nodeProcess = globalThis.process?.versions?.node ? globalThis.process : undefined;

/** Returns a copy of the environment, or undefined if Deno does not allow reading it. */
export function readEnvironment(): Record<string, string | undefined> | undefined {
  try {
    return { ...nodeProcess?.env };
  } catch {
    return undefined;
  }
}

interface NodeModules {
  "node:dns": { default: typeof import("node:dns") };
  "node:fs": typeof import("node:fs");
  "node:module": typeof import("node:module");
  "node:util": typeof import("node:util");
  "node:worker_threads": typeof import("node:worker_threads");
  ws: { default: unknown };
}

/** Loads a module at run time. Bundlers must not follow this import, because browsers lack these modules. */
export async function load<Name extends keyof NodeModules>(name: Name): Promise<NodeModules[Name]> {
  return (await import(/* webpackIgnore: true */ /* @vite-ignore */ name)) as NodeModules[Name];
}
