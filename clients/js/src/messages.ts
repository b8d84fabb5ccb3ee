// Encodes and decodes whole messages. One with CBOR attachments is binary: a zero byte, the length of the JSON
// text as a 32-bit integer, that text, and the attachments that its field "cbor" lists.

import { cborDecoder, encodeCbor, needsCbor } from "./cbor.js";
import { messageOf } from "./errors.js";
import { parseJSON, writeJSON } from "./json.js";
import { isPlain, normalize, pointerTo, setOwn, unsendable } from "./values.js";
import type { CborLibrary } from "./cbor.js";
import type { Fields, Incoming, WireCommand } from "./protocol.js";
import type { Path } from "./values.js";

export type Encoded = string | Uint8Array;

const headerBytes = 5;
const valueFields = ["answer", "item"];
const nonASCII = /[\u0080-\uffff]/;

/** Encodes a message, with attachments if a library is given. It throws for a value that cannot be sent. */
export function encodeMessage(original: Fields, library?: CborLibrary): Encoded {
  if (isPlain(original)) return JSON.stringify(original);
  for (const field of valueFields) {
    if (typeof original[field] === "function") throw unsendable("a function", [field]); // normalize would omit it as a method
  }
  const message = normalize(original, []) as Fields;
  if (!library) return writeJSON(message);

  const pointers: [string, number][] = [];
  const attachments: Uint8Array[] = [];
  forEachValue(message, (parent, key, path) => {
    if (!needsCbor(parent[key])) return;
    const bytes = encodeCbor(library, parent[key]);
    setOwn(parent, key, null);
    pointers.push([pointerTo([...path, key]), bytes.length]);
    attachments.push(bytes);
  });
  if (attachments.length === 0) return writeJSON(message);
  if (message.role === "rpc") message.accept = "cbor";

  const text = new TextEncoder().encode(writeJSON({ ...message, cbor: pointers }));
  const parts = [text, ...attachments];
  const encoded = new Uint8Array(parts.reduce((size, part) => size + part.length, headerBytes));
  new DataView(encoded.buffer).setUint32(1, text.length);
  let offset = headerBytes;
  for (const part of parts) {
    encoded.set(part, offset);
    offset += part.length;
  }
  return encoded;
}

/** Returns the size of a message's payload in bytes, which is what flow control counts. */
export function payloadSize(data: Encoded | ArrayBuffer): number {
  if (typeof data !== "string") return data.byteLength;
  return globalThis.Buffer?.byteLength(data) ?? (nonASCII.test(data) ? new TextEncoder().encode(data).length : data.length);
}

/** Visits the positions of an outgoing message that can hold an attachment. */
function forEachValue(message: Fields, visit: (parent: Fields, key: string, path: Path) => void): void {
  for (const field of valueFields) visit(message, field, []);
  for (const [i, command] of ((message.cmds ?? []) as WireCommand[]).entries()) {
    for (const field of ["args", "kwargs"] as const) {
      const values = (command[field] ?? {}) as Fields;
      for (const key of Object.keys(values)) visit(values, key, ["cmds", i, field]);
    }
    if (command.optional) visit(command.optional, "fallback", ["cmds", i, "optional"]);
  }
}

/**
 * Decodes a message, or throws if it is malformed. A bad attachment only sets the field "undecodable", so that it
 * fails its own call and not the connection.
 */
export function decodeMessage(data: string | ArrayBuffer, library?: CborLibrary): Incoming {
  if (typeof data === "string") return parseJSON(data) as Incoming;
  const bytes = new Uint8Array(data);
  if (bytes[0] !== 0) return parseJSON(new TextDecoder().decode(bytes)) as Incoming;

  let offset = headerBytes + new DataView(data).getUint32(1);
  const message = parseJSON(new TextDecoder().decode(bytes.subarray(headerBytes, offset))) as Incoming;
  try {
    if (!library) throw new Error("attachments were not negotiated");
    const decodeCbor = cborDecoder(library);
    for (const [pointer, length] of message.cbor ?? []) {
      replaceAt(message, pointer, decodeCbor(bytes.subarray(offset, (offset += length))));
    }
  } catch (error) {
    message.undecodable = messageOf(error);
  }
  delete message.cbor;
  return message;
}

function replaceAt(message: object, pointer: string, value: unknown): void {
  const steps = pointer.split("/").slice(1).map((step) => step.replaceAll("~1", "/").replaceAll("~0", "~"));
  let parent = message as Fields;
  for (const [i, step] of steps.entries()) {
    if (!Object.hasOwn(parent, step)) throw new Error(`the message has no value at ${pointer}`);
    if (i === steps.length - 1) setOwn(parent, step, value);
    else parent = parent[step] as Fields;
  }
}
