// Defines which values can be sent. The JSON and CBOR encoders accept only what normalize returns.
// Worker threads run a copy of this file, so it imports only types.

import type { Fields } from "./protocol.js";

export type Path = (string | number)[];

export type TypedArray = ArrayBufferView & ArrayLike<number | bigint> & Iterable<number | bigint> & { slice(): TypedArray };

export type Stream = AsyncIterable<unknown> | IterableIterator<unknown> | ReadableStream<unknown>;

const maxDepth = 1000; // the node's limit, which also stops at a cycle

/** @internal Identifies a Cluster, whose toJSON is meant for logs. */
export const clientMark = Symbol("mpreg client");

/** Returns the name of a built-in type such as "Map". Unlike instanceof, it works across realms. */
export function typeName(value: unknown): string {
  return Object.prototype.toString.call(value).slice(8, -1);
}

/** Sets an own property. An assignment to "__proto__" would change the prototype instead. */
export function setOwn(object: Fields, key: string, value: unknown): void {
  if (key === "__proto__") Object.defineProperty(object, key, { value, enumerable: true, writable: true, configurable: true });
  else object[key] = value;
}

/** Returns the JSON Pointer for a path. */
export function pointerTo(path: Path): string {
  return path.map((step) => `/${String(step).replaceAll("~", "~0").replaceAll("/", "~1")}`).join("");
}

/** Reports whether JSON.stringify represents a value exactly. Most messages need nothing else. */
export function isPlain(value: unknown, depth = 0): boolean {
  switch (typeof value) {
    case "string":
    case "boolean":
    case "undefined":
      return true;
    case "number":
      return Math.abs(value) <= Number.MAX_SAFE_INTEGER && !Object.is(value, -0);
    case "object":
      break;
    default:
      return false;
  }
  if (value === null) return true;
  if (depth > maxDepth) return false;
  if (Array.isArray(value)) {
    for (const element of value) if (!isPlain(element, depth + 1)) return false;
    return true;
  }
  if (Object.getPrototypeOf(value) !== Object.prototype) return false;
  let empty = true;
  for (const key in value) {
    if (!isPlain((value as Fields)[key], depth + 1)) return false;
    empty = false;
  }
  return !empty || !hasHiddenContents(value);
}

export interface Normalization {
  /** Copy the contents of byte and typed arrays too. */
  copyBuffers?: boolean;
  /** Reports whether an object is a reference to a result, which is replaced by null. */
  isReference?(value: object, path: Path): boolean;
}

/**
 * Returns a copy of a value that consists only of JSON values, bigints, non-finite numbers, typed arrays, Dates,
 * Sets, and Maps with a key that is not a string. It throws a TypeError for a value that would lose its contents.
 * path is the position of the value, and is restored on return.
 */
export function normalize(original: unknown, path: Path, how: Normalization = {}): unknown {
  const value = applyToJSON(original, path);
  if (typeof value === "function" || typeof value === "symbol") throw unsendable(`a ${typeof value}`, path);
  if (typeof value !== "object" || value === null) return value ?? null;
  if (path.length > maxDepth) throw unsendable(`a value that is circular or over ${maxDepth} levels deep`, path.slice(0, 6));
  if (how.isReference?.(value, path)) return null;
  if (Array.isArray(value)) return normalizeList(value, path, how);

  const type = typeName(value);
  if (ArrayBuffer.isView(value) || type === "ArrayBuffer" || type === "SharedArrayBuffer") {
    if (isBuffer(value)) return how.copyBuffers ? globalThis.Buffer.from(value) : value; // its slice does not copy
    const array = asTypedArray(value as ArrayBufferView | ArrayBuffer, type);
    return how.copyBuffers ? array.slice() : array;
  }
  if (type === "Date") {
    if (Number.isNaN((value as Date).getTime())) throw unsendable("an invalid Date", path);
    return new Date((value as Date).getTime());
  }
  if (type === "String" || type === "Number" || type === "Boolean") return value.valueOf();
  if (type === "Set") return new Set(normalizeList([...(value as Set<unknown>)], path, how));
  if (type === "Map") return normalizeMap(value as Map<unknown, unknown>, path, how);
  if (isRawJSON(value)) return /^-?\d{16,}$/.test(value.rawJSON) ? BigInt(value.rawJSON) : JSON.parse(value.rawJSON);
  checkObject(value, type, path);
  return normalizeObject(value as Fields, path, how);
}

/** Throws unless an object's own properties are its contents. */
function checkObject(object: object, type: string, path: Path): void {
  if (isStream(object) || isBlob(object)) {
    throw unsendable(isBlob(object) ? "a Blob or File" : "a stream or iterator", path, "; a call can stream only one, as a positional argument");
  }
  if (typeof (object as Fields).then === "function") throw unsendable("a value of type Promise", path);
  if (isBuiltIn(object, type)) throw unsendable(`a value of type ${type}`, path);
  if (Object.keys(object).length > 0) return;
  if (type !== "Object") throw unsendable(`a value of type ${type}`, path);
  if (hasHiddenContents(object)) throw unsendable("an object whose contents are not its own properties", path, "; give it a toJSON method");
}

/** Reports whether an object keeps its contents in the runtime, whichever properties a program has added to it. */
function isBuiltIn(object: object, type: string): boolean {
  if (type === "Object") return "BYTES_PER_ELEMENT" in object; // a proxy of a typed array
  if (/^(Error|RegExp|Blob|File|Weak\w+)$/.test(type)) return true; // also of another realm
  const Class = (globalThis as Fields)[type];
  return typeof Class === "function" && object instanceof Class && type !== "EventTarget"; // which is only a base class
}

/** Reports whether an object without properties of its own has data all the same: items, or private or inherited fields. */
function hasHiddenContents(object: object): boolean {
  if (Symbol.iterator in object || Symbol.asyncIterator in object) return true;
  // The last prototype is that of all objects in some realm.
  for (let parent = Object.getPrototypeOf(object) as object | null; parent && Object.getPrototypeOf(parent); parent = Object.getPrototypeOf(parent) as object) {
    const properties = Object.values(Object.getOwnPropertyDescriptors(parent));
    if (properties.some((property) => "get" in property || (property.enumerable && typeof property.value !== "function"))) return true;
    if (declaresPrivateField(parent.constructor)) return true;
  }
  return false;
}

const privateField = /^class\b[^]*[{};\n]\s*#[\p{ID_Start}$_][\p{ID_Continue}$]*\s*[=;}\n]/u;

/** Only the source text of a class shows its private fields. */
function declaresPrivateField(Class: unknown): boolean {
  return typeof Class === "function" && privateField.test(Function.prototype.toString.call(Class));
}

/** Calls toJSON once, as JSON.stringify does. The built-in ones of Date and Buffer would only lose the type. */
function applyToJSON(value: unknown, path: Path): unknown {
  if (typeof value !== "object" && typeof value !== "bigint") return value;
  const toJSON = (value as { toJSON?: unknown } | null)?.toJSON;
  if (typeof toJSON !== "function" || isBuffer(value)) return value;
  if ((value as { [clientMark]?: true })[clientMark]) {
    throw unsendable("a client", path, "; to apply its options, make the call on the result of with()");
  }
  const converted: unknown = toJSON.call(value, String(path.at(-1) ?? ""));
  if (typeName(value) !== "Date") return converted;
  const standard = Number.isNaN(Number(value)) ? null : Date.prototype.toISOString.call(value);
  return converted === standard ? value : converted;
}

function isRawJSON(value: object): value is { rawJSON: string } {
  return (JSON as { isRawJSON?(value: object): boolean }).isRawJSON?.(value) ?? false;
}

/**
 * Reports whether an argument or a result is a stream. An object that has data of its own is a value even if it is
 * iterable, like a page of search results.
 */
export function isStream(value: unknown): value is Stream {
  if (typeof value !== "object" || value === null) return false;
  const { next, getReader, pipe, on, toJSON } = value as Fields;
  if (typeof getReader === "function") return true;
  if (typeof next === "function") return Symbol.asyncIterator in value || Symbol.iterator in value;
  if (!(Symbol.asyncIterator in value)) return false;
  return typeof pipe === "function" || (!toJSON && (typeof on === "function" || Object.keys(value).length === 0));
}

export const inputEnded = "the input stream cannot be read after its call has ended";

/** Returns a function's input stream. A second loop over it would see an incomplete one, and is therefore an error. */
export function readOnce(read: () => AsyncIterator<unknown>): AsyncIterable<unknown> {
  let opened = false;
  return {
    [Symbol.asyncIterator]() {
      if (opened) throw new TypeError("an input stream can be read only once");
      opened = true;
      return read();
    },
  };
}

/** Reports whether a value is a Blob or a File, including one of another realm or of a polyfill. */
export function isBlob(value: object): value is Blob {
  const { stream, arrayBuffer } = value as Fields;
  return typeof stream === "function" && typeof arrayBuffer === "function" && "size" in value;
}

function normalizeAt(step: string | number, value: unknown, path: Path, how: Normalization): unknown {
  path.push(step);
  const result = normalize(value, path, how);
  path.pop();
  return result;
}

function normalizeList(list: unknown[], path: Path, how: Normalization): unknown[] {
  const result = [];
  for (let i = 0; i < list.length; i++) result.push(normalizeAt(i, list[i], path, how));
  return result;
}

// As in JSON.stringify, undefined properties and methods are not data.
function normalizeObject(object: Fields, path: Path, how: Normalization): Fields {
  const result = {};
  for (const key of Object.keys(object)) {
    const value = object[key];
    if (value !== undefined && typeof value !== "function") setOwn(result, key, normalizeAt(key, value, path, how));
  }
  return result;
}

function normalizeMap(map: Map<unknown, unknown>, path: Path, how: Normalization): unknown {
  const result = new Map<unknown, unknown>();
  for (const [key, value] of map) {
    const step = typeof key === "string" ? key : result.size;
    result.set(normalizeAt(step, key, path, {}), normalizeAt(step, value, path, how));
  }
  if (result.size < map.size) throw unsendable("a Map with keys that are equal once they are converted", path);
  return objectIfPossible(result);
}

/** Converts a Map to an object if all its keys are strings. */
export function objectIfPossible(map: Map<unknown, unknown>): unknown {
  for (const key of map.keys()) if (typeof key !== "string") return map;
  return Object.fromEntries(map as Map<string, unknown>);
}

/** Reports whether a value is a Buffer of Node.js. */
export function isBuffer(value: unknown): value is Uint8Array {
  return ArrayBuffer.isView(value) && "readUInt8" in value;
}

function asTypedArray(value: ArrayBufferView | ArrayBuffer, type: string): TypedArray {
  if (!ArrayBuffer.isView(value)) return new Uint8Array(value);
  return type === "Uint8Array" || type === "DataView" ? bytesOf(value) : (value as TypedArray);
}

export function bytesOf(view: ArrayBufferView): Uint8Array {
  return new Uint8Array(view.buffer, view.byteOffset, view.byteLength);
}

export function unsendable(what: string, path: Path, hint = ""): TypeError {
  return new TypeError(`cannot send ${what}${path.length > 0 ? ` at ${pointerTo(path)}` : ""}${hint}`);
}
