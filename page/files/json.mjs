// @ts-check
// JSON for the forms. Integers beyond 2^53 are BigInts, as they are in the client.

/**
 * Parses JSON. Throws instead of rounding an integer in a browser that does not expose the source text.
 * @param {string} text
 * @returns {unknown}
 */
export function parseJSON(text) {
  /** @type {(key: string, value: unknown, context?: {source?: string}) => unknown} */
  const exact = (_, value, context) => {
    if (!Number.isInteger(value) || Number.isSafeInteger(value)) return value;
    if (context?.source === undefined) throw new RangeError("this browser cannot read integers beyond 2^53 exactly");
    return /^-?\d+$/.test(context.source) ? BigInt(context.source) : value;
  };
  return JSON.parse(text, exact);
}

/**
 * Formats a value as JSON. In a browser without JSON.rawJSON, the digits of a BigInt are quoted.
 * @param {unknown} value
 * @param {number} [indent]
 */
export function formatJSON(value, indent) {
  const { rawJSON = String } = /** @type {{rawJSON?: (text: string) => unknown}} */ (JSON);
  return JSON.stringify(value, (_, part) => (typeof part === "bigint" ? rawJSON(String(part)) : part), indent) ?? "null";
}
