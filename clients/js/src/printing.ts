// Describes exceptions, and keeps header values and claims out of console.log and JSON.stringify.
// Worker threads run a copy of this file, so it imports only types.

import type { WireCall } from "./protocol.js";

/** The method that Node.js calls to print an object. */
export const customInspect: unique symbol = Symbol.for("nodejs.util.inspect.custom");

/**
 * The key of the property that marks an MpregError. Only such an error is meant for callers: the properties of any other may
 * hold secrets. Unlike instanceof, the mark also works for a second copy of this package, and in a thread.
 */
export const errorMark = Symbol.for("mpreg.error");

/** Returns "busy" for a Busy, "error" for any other MpregError, and otherwise undefined. */
export function errorKind(thrown: unknown): unknown {
  return (thrown as Record<symbol, unknown> | null | undefined)?.[errorMark];
}

/** Prefixes the message of an exception with its type, unless that is only Error. */
export function withErrorType(thrown: unknown, message: string): string {
  try {
    if (!(thrown instanceof Error)) return message;
    const type = thrown.name === "Error" ? thrown.constructor.name : thrown.name; // a subclass need not set its name
    if (!type || type === "Error") return message;
    return message ? `${type}: ${message}` : `${type}`;
  } catch {
    return message; // a getter has thrown
  }
}

/** Returns the names of headers or claims, with their values masked. */
export function maskValues(values: object): Record<string, string> {
  return Object.fromEntries(Object.keys(values).map((name) => [name, "…"]));
}

/** The prototype of a call context. The fields stay ordinary properties, which functions copy and destructure. */
export class PrintableCall {
  toJSON(this: WireCall): object {
    const shown = { ...this };
    if (shown.headers) shown.headers = maskValues(shown.headers);
    if (shown.caller?.claims) shown.caller = { ...shown.caller, claims: maskValues(shown.caller.claims) };
    return shown;
  }

  [customInspect](this: WireCall & PrintableCall): object {
    return this.toJSON();
  }
}
