import { errorMark } from "./printing.js";
import type { Untyped, WireError } from "./protocol.js";

export const codes = Object.freeze({
  notFound: 1001,
  internal: 1002,
  failed: 1003,
  invalidRequest: 1004,
  wrongCluster: 1005,
  invalidArgument: 1006,
  deadlineExceeded: 1007,
  canceled: 1008,
  unauthenticated: 1009,
  permissionDenied: 1010,
  resourceExhausted: 1011,
  unavailable: 1012,
});

export type Executed = "no" | "maybe" | "yes";

/** The error of a call. Applications use codes of 2000 and above. */
export class MpregError extends Error {
  code: number;
  details: Record<string, Untyped>;

  constructor(code: number, message: string, details: Record<string, Untyped> = {}) {
    super(message);
    this.name = "MpregError";
    this.code = code;
    this.details = details;
  }

  /** @internal */
  get [errorMark](): string {
    return "error";
  }

  /** Whether the function ran. If it is "no" and details.partial is not set, the call is safe to repeat. */
  get executed(): Executed {
    return (this.details.executed as Executed | undefined) ?? "maybe";
  }

  /**
   * Whether the call failed because of an outage. That is the code `unavailable`. A node of the previous release
   * sends `notFound` if a function's providers are down.
   */
  get unavailable(): boolean {
    if (this.code !== codes.notFound) return this.code === codes.unavailable;
    const details = sourceDetails(this.code, this.details);
    return details.lost === true || details.joining === true;
  }
}

/** Returns the details of the innermost nested call whose error was passed on with its code. */
function sourceDetails(code: number, details: Record<string, unknown>): Record<string, unknown> {
  const cause = details.cause as WireError | null | undefined;
  return cause?.code === code && cause.details ? sourceDetails(code, cause.details) : details;
}

/** Thrown by a worker's function before it has done any work, to pass the call to another worker. */
export class Busy extends MpregError {
  constructor(message = "the worker is busy") {
    super(codes.resourceExhausted, message, { executed: "no" });
  }

  /** @internal */
  override get [errorMark](): string {
    return "busy";
  }
}

export function fromWire(error: WireError): MpregError {
  return new MpregError(error.code, error.message, error.details ?? {});
}

export function notExecuted(code: number, message: string): MpregError {
  return new MpregError(code, message, { executed: "no" });
}

export function clientClosed(): MpregError {
  return notExecuted(codes.unavailable, "the client is closed");
}

export function unencodableResult(cause: unknown): MpregError {
  return new MpregError(codes.internal, `cannot encode the result: ${messageOf(cause)}`);
}

/** Returns the message of anything that was thrown. */
export function messageOf(thrown: unknown): string {
  try {
    return String((thrown as { message?: unknown } | null)?.message ?? thrown);
  } catch {
    return "an exception without a message"; // such as an object without a prototype
  }
}
