// Maps values to and from CBOR tags. The cborg package, which the program supplies, does the encoding.

import { bytesOf, objectIfPossible, typeName } from "./values.js";
import type { Untyped } from "./protocol.js";
import type { TypedArray } from "./values.js";

/** The parts of the cborg package that the client uses. */
export interface CborLibrary {
  encode(value: unknown, options: Untyped): Uint8Array;
  decode(bytes: Uint8Array, options: Untyped): unknown;
  Tagged: new (tag: number, value: unknown) => unknown;
  Token: new (type: Untyped, value: unknown) => unknown;
  Type: { float: unknown };
}

type TypedArrayType = { new (buffer: ArrayBuffer): TypedArray; name: string; BYTES_PER_ELEMENT: number };

// The little-endian tags of RFC 8746, which is the byte order of typed arrays on all common processors.
const typedArrayTags: [number, TypedArrayType][] = [
  [64, Uint8Array], [68, Uint8ClampedArray], [69, Uint16Array], [70, Uint32Array], [71, BigUint64Array],
  [72, Int8Array], [77, Int16Array], [78, Int32Array], [79, BigInt64Array], [85, Float32Array], [86, Float64Array],
];
const littleEndianBit = 4;
const float16Tag = 84;

/** Reports whether a normalized value would change its type in JSON. */
export function needsCbor(value: unknown): boolean {
  if (typeof value === "number") return !Number.isFinite(value);
  if (typeof value !== "object" || value === null) return false;
  if (Array.isArray(value)) return value.some(needsCbor);
  return typeName(value) !== "Object" || Object.values(value).some(needsCbor);
}

/** Encodes a normalized value. */
export function encodeCbor(library: CborLibrary, root: unknown): Uint8Array {
  const tag = (number: number, content: unknown) => new library.Tagged(number, content);
  const map = (entries: [unknown, unknown][]) => new Map(entries.map(([key, value]) => [convert(key), convert(value)]));

  function convert(value: unknown): unknown {
    if (typeof value === "string" && /\p{Surrogate}/u.test(value)) throw new TypeError("cannot send a string with an unpaired surrogate in CBOR");
    if (typeof value === "bigint" && value >= 2n ** 64n) return tag(2, bigintToBytes(value));
    if (typeof value === "bigint" && value < -(2n ** 64n)) return tag(3, bigintToBytes(-1n - value));
    if (typeof value !== "object" || value === null) return value;
    const type = typeName(value);
    switch (type) {
      case "Array":
        return (value as unknown[]).map(convert);
      case "Object":
        return map(Object.entries(value));
      case "Map":
        return map([...(value as Map<unknown, unknown>)]);
      case "Set":
        return tag(258, Array.from(value as Set<unknown>, convert));
      case "Date":
        if (/^[+-]/.test((value as Date).toISOString())) throw new TypeError("cannot send a Date outside the years 0 to 9999 in CBOR");
        return tag(0, (value as Date).toISOString());
      case "Uint8Array":
        return value;
      default: // a typed array; only Float16Array is not in the table
        return tag(typedArrayTags.find(([, { name }]) => name === type)?.[0] ?? float16Tag, bytesOf(value as TypedArray));
    }
  }

  const number = (value: number) => (Object.is(value, -0) ? new library.Token(library.Type.float, value) : null); // not the integer 0
  return library.encode(convert(root), { float64: true, mapSorter: undefined, typeEncoders: { number } });
}

/** Returns a function that decodes the attachments of one message. It throws for an unknown tag. */
export function cborDecoder(library: CborLibrary): (bytes: Uint8Array) => unknown {
  const budget = { emptyRows: maxEmptyRows };
  const tags = Object.create(tagDecoders) as typeof tagDecoders;
  tags[40] = (content) => nestedRows(content(), budget);
  return (bytes) => mapsToObjects(library.decode(bytes, { useMaps: true, coerceUndefinedToNull: true, tags }));
}

function mapsToObjects(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(mapsToObjects);
  if (value instanceof Set) return new Set(Array.from(value, mapsToObjects));
  if (!(value instanceof Map)) return value;
  return objectIfPossible(new Map(Array.from(value, ([key, part]) => [mapsToObjects(key), mapsToObjects(part)])));
}

const tagDecoders = makeTagDecoders();

function makeTagDecoders(): Record<number, (content: () => never) => unknown> {
  const decoders: ReturnType<typeof makeTagDecoders> = {
    0: (content) => validDate(new Date(content())),
    1: (content) => validDate(new Date(Math.round(Number(content()) * 1000))),
    2: (content) => bytesToBigint(content()),
    3: (content) => -1n - bytesToBigint(content()),
    4: (content) => decimalText(content()),
    37: (content) => hex(content()).replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-"),
    258: (content) => new Set(content()),
    1004: (content) => content(),
  };
  const addTypedArray = (tag: number, Type: TypedArrayType, convert = (array: TypedArray) => array) => {
    decoders[tag] = (content) => convert(new Type(ownBuffer(content())));
    if (Type.BYTES_PER_ELEMENT === 1) return;
    decoders[tag - littleEndianBit] = (content) => convert(new Type(swapBytes(ownBuffer(content()), Type.BYTES_PER_ELEMENT)));
  };
  for (const [tag, Type] of typedArrayTags) addTypedArray(tag, Type);
  addTypedArray(float16Tag, Uint16Array, (bits) => Float32Array.from(bits as Uint16Array, float16));
  return decoders;
}

/** Returns a buffer that holds only these bytes, so that a typed array on it is aligned. */
function ownBuffer(bytes: Uint8Array): ArrayBuffer {
  if (!(bytes instanceof Uint8Array)) throw new TypeError("a typed array must contain bytes");
  return (bytes.length === bytes.buffer.byteLength ? bytes : bytes.slice()).buffer as ArrayBuffer;
}

function swapBytes(buffer: ArrayBuffer, size: number): ArrayBuffer {
  const bytes = new Uint8Array(buffer);
  for (let i = 0; i < bytes.length; i += size) bytes.subarray(i, i + size).reverse();
  return buffer;
}

function float16(bits: number): number {
  const sign = bits & 0x8000 ? -1 : 1;
  const exponent = (bits >> 10) & 0x1f;
  const fraction = bits & 0x3ff;
  if (exponent === 0x1f) return fraction === 0 ? sign * Infinity : NaN;
  return sign * (exponent === 0 ? fraction * 2 ** -24 : (fraction + 0x400) * 2 ** (exponent - 25));
}

const maxDimensions = 64; // the node's limit
const maxEmptyRows = 1 << 20; // per message; an array without elements can claim any number of rows in a few bytes

/** Converts a multidimensional array to nested lists. The innermost ones keep the type of the elements. */
function nestedRows([shape, elements]: [number[], TypedArray | unknown[]], budget: { emptyRows: number }): unknown {
  if (shape.length > maxDimensions || !shape.every((length) => Number.isInteger(length) && length >= 0)) {
    throw new RangeError(`the shape of an array must be at most ${maxDimensions} lengths`);
  }
  let size = 1;
  for (const length of shape) {
    size *= length;
    if (elements.length === 0) budget.emptyRows -= size;
  }
  if (size !== elements.length) throw new RangeError(`an array of shape [${shape.join(", ")}] cannot have ${elements.length} elements`);
  if (budget.emptyRows < 0) throw new RangeError(`the arrays of a message may have at most ${maxEmptyRows} empty rows`);
  let next = 0;
  const rows = ([length, ...inner]: number[]): unknown => {
    if (length === undefined) return elements[0];
    return inner.length > 0 ? Array.from({ length }, () => rows(inner)) : (elements as unknown[]).slice(next, (next += length));
  };
  return rows(shape);
}

/** Returns the digits of a decimal fraction, which a number would round. */
function decimalText([exponent, mantissa]: [number, number | bigint]): string {
  if (exponent === 0) return String(mantissa);
  if (exponent > 0 || exponent < -100) return `${mantissa}e${exponent}`;
  const digits = String(mantissa).replace("-", "").padStart(1 - exponent, "0");
  return `${mantissa < 0 ? "-" : ""}${digits.slice(0, exponent)}.${digits.slice(exponent)}`;
}

function validDate(date: Date): Date {
  if (Number.isNaN(date.getTime())) throw new RangeError("invalid time");
  return date;
}

function hex(bytes: Uint8Array): string {
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("");
}

function bytesToBigint(bytes: Uint8Array): bigint {
  return BigInt(`0x0${hex(bytes)}`);
}

function bigintToBytes(value: bigint): Uint8Array {
  const digits = value.toString(16);
  return Uint8Array.from((digits.length % 2 ? `0${digits}` : digits).match(/../g) ?? [], (pair) => parseInt(pair, 16));
}
