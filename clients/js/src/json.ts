import { bytesOf, isBuffer, isPlain, typeName, unsendable } from "./values.js";
import type { Path, TypedArray } from "./values.js";

const needsAttachments = " in JSON; it needs the cbor option and a node that supports it";

/** Returns the JSON text of a normalized value, or throws a TypeError if JSON cannot represent it. */
export function writeJSON(value: unknown, path: Path = []): string {
  if (isPlain(value)) return JSON.stringify(value);
  if (typeof value === "bigint") return String(value);
  if (typeof value === "number") {
    if (!Number.isFinite(value)) throw unsendable(String(value), path, needsAttachments);
    return value === 0 ? "-0" : value.toExponential(); // written in digits, it would come back as a bigint
  }
  const writeAt = (step: string | number, part: unknown) => {
    path.push(step);
    const text = writeJSON(part, path);
    path.pop();
    return text;
  };
  switch (typeName(value)) {
    case "Object":
      return `{${Object.entries(value as object).map(([key, part]) => `${JSON.stringify(key)}:${writeAt(key, part)}`).join(",")}}`;
    case "Uint8Array": // a Buffer keeps its own JSON form, which receivers pass to Buffer.from
      return isBuffer(value) ? JSON.stringify(value) : `"${base64(bytesOf(value as TypedArray))}"`;
    case "Date":
      return JSON.stringify(value);
    case "Map":
      throw unsendable("a Map with keys that are not strings", path, needsAttachments);
    default: {
      const list = Array.from(value as Iterable<unknown>);
      return isPlain(list) ? JSON.stringify(list) : `[${list.map((part, i) => writeAt(i, part)).join(",")}]`;
    }
  }
}

function base64(bytes: Uint8Array): string {
  if (globalThis.Buffer) return globalThis.Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("base64");
  const chunkSize = 8192; // each byte is an argument
  let binary = "";
  for (let i = 0; i < bytes.length; i += chunkSize) binary += String.fromCharCode(...bytes.subarray(i, i + chunkSize));
  return btoa(binary);
}

/** Returns undefined for text that is not base64, which Buffer would decode in part. */
export function fromBase64(text: string): Uint8Array | undefined {
  if (text.length % 4 !== 0 || !/^[A-Za-z0-9+/]*={0,2}$/.test(text)) return undefined;
  if (globalThis.Buffer) return bytesOf(globalThis.Buffer.from(text, "base64"));
  return Uint8Array.from(atob(text), (character) => character.charCodeAt(0));
}

const mayHaveLargeInteger = /[:,[\s-]\d{16}/; // 2^53 has 16 digits

/** Like JSON.parse for the text of an object, but integers that a number cannot hold exactly become bigints. */
export function parseJSON(text: string): unknown {
  if (!mayHaveLargeInteger.test(text)) return JSON.parse(text);

  // A reviver cannot see a number's text before Node.js 21, so the integers pass through JSON.parse as strings.
  // Their prefix is random so that no string in the message has it.
  const prefix = `bigint${Math.random()}:`;
  const tokens = /"|-?\d[\d.eE+-]*/g;
  let quoted = "";
  let copied = 0;
  for (let match; (match = tokens.exec(text)); ) {
    const [token] = match;
    if (token === '"') {
      tokens.lastIndex = endOfString(text, tokens.lastIndex);
    } else if (/^-?[1-9]\d{15,}$/.test(token) && !Number.isSafeInteger(Number(token))) {
      quoted += `${text.slice(copied, match.index)}"${prefix}${token}"`;
      copied = tokens.lastIndex;
    }
  }
  if (copied === 0) return JSON.parse(text);
  return JSON.parse(quoted + text.slice(copied), (key, value: unknown) => {
    if (key.startsWith(prefix)) throw new SyntaxError("a key in JSON must be a string");
    return typeof value === "string" && value.startsWith(prefix) ? BigInt(value.slice(prefix.length)) : value;
  });
}

/** Returns the index after the first unescaped quote at or after start. */
function endOfString(text: string, start: number): number {
  for (let quote = text.indexOf('"', start); quote >= 0; quote = text.indexOf('"', quote + 1)) {
    let backslashes = 0;
    while (text[quote - 1 - backslashes] === "\\") backslashes++;
    if (backslashes % 2 === 0) return quote + 1;
  }
  return text.length;
}
