// Properties of the parsers, on random inputs. The seeds are fixed; MPREG_TEST_SEEDS=N tries more of them.
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { load, test } from "./support.mjs";

// The bundle does not export its parsers, so this loads a copy that does.
const source = `${readFileSync(new URL("../mpreg.mjs", import.meta.url), "utf8")}
export { decodeMessage, encodeMessage, parseDotenv, parseJSON, redact, splitURLs };`;
const { decodeMessage, encodeMessage, parseDotenv, parseJSON, redact, splitURLs } = await import(`data:text/javascript;base64,${Buffer.from(source).toString("base64")}`);

const seeds = Number(process.env.MPREG_TEST_SEEDS ?? 200);
const words = ["a", "0", "~", "~1", "/", '"', "'", "\\", "$A", "#", " ", "\n", "=", "é", "😀", "__proto__", ":12345678901234567890"];
const typedArrays = [Uint8Array, Uint8ClampedArray, Uint16Array, Uint32Array, BigUint64Array, Int8Array, Int16Array, Int32Array, BigInt64Array, Float32Array, Float64Array];

/** A xorshift generator, because Math.random takes no seed. */
class Random {
  #state;

  constructor(seed) { this.#state = createHash("sha256").update(String(seed)).digest().readInt32BE() || 1; }

  below(n) {
    this.#state ^= this.#state << 13;
    this.#state ^= this.#state >>> 17;
    this.#state ^= this.#state << 5;
    return Math.floor(((this.#state >>> 0) / 2 ** 32) * n);
  }

  pick(choices) { return choices[this.below(choices.length)]; }

  list(max, make) { return Array.from({ length: this.below(max + 1) }, (_, i) => make(i)); }

  bytes(length) { return Uint8Array.from({ length }, () => this.below(256)); }

  text(choices = words) { return this.list(4, () => this.pick(choices)).join(""); }

  jsonScalar() {
    const large = (2n ** BigInt(this.pick([53, 63, 64, 100])) + BigInt(this.below(3))) * this.pick([1n, -1n]);
    const float = new DataView(this.bytes(8).buffer).getFloat64(0) || 0;
    return this.pick([null, true, -0, this.text(), this.below(1000), Number.MAX_SAFE_INTEGER, 2 ** 60, large, float]);
  }

  cborScalar() {
    const typed = new (this.pick(typedArrays))(this.bytes(32).buffer).subarray(this.below(3));
    return this.pick([this.jsonScalar(), typed, NaN, new Date(this.below(2 ** 42)), new Set([this.text()]), new Map([[1, this.text()]])]);
  }

  tree(scalar, depth = 3) {
    const kind = depth > 0 ? this.below(3) : 0;
    if (kind === 0) return scalar();
    const parts = this.list(3, () => this.tree(scalar, depth - 1));
    return kind === 1 ? parts : Object.fromEntries(parts.map((part) => [this.text(), part]));
  }

  /** Returns a copy of a list with a few elements inserted, replaced or removed. */
  mutated(original, element) {
    const list = [...original];
    for (let n = this.below(3); n >= 0; n--) list.splice(this.below(list.length + 1), this.below(2), ...this.list(1, element));
    return list;
  }
}

/** Defines a test that calls check with a generator for each seed, and with the named package if there is one. */
function property(name, check, needs) {
  test(name, async () => {
    const library = needs && (await load(needs));
    for (let seed = 0; seed < seeds; seed++) {
      try {
        check(new Random(seed), library);
      } catch (cause) {
        throw new Error(`failed with seed ${seed}: ${cause.message}`, { cause });
      }
    }
  });
}

function roundTrip(random, scalar, cbor) {
  const command = { args: [random.tree(scalar)], kwargs: Object.fromEntries(random.list(2, () => [random.text(), random.tree(scalar)])) };
  const data = encodeMessage({ role: "rpc", u: "7", cmds: [command] }, cbor);
  assert.deepEqual(decodeMessage(data.buffer ?? data, cbor).cmds, [command]);
}

/** Decodes a message whose item is a list of the given attachments. */
function receive(cbor, ...attachments) {
  const index = attachments.map((bytes, i) => [`/item/${i}`, bytes.length]);
  const text = Buffer.from(JSON.stringify({ u: "7", item: index.map(() => null), cbor: index }));
  const header = Buffer.alloc(5);
  header.writeUInt32BE(text.length, 1);
  return decodeMessage(new Uint8Array(Buffer.concat([header, text, ...attachments])).buffer, cbor);
}

const shaped = (cbor, shape, elements) => cbor.encode(new cbor.Tagged(40, [shape, elements]));

property("JSON values survive a message", (random) => roundTrip(random, () => random.jsonScalar()));

property("attached values survive a message", (random, cbor) => roundTrip(random, () => random.cborScalar(), cbor), "cborg");

property("parseJSON differs from JSON.parse only in bigints", (random) => {
  const valid = encodeMessage({ value: random.tree(() => random.jsonScalar()), large: 2n ** 64n });
  const text = random.mutated(valid, () => random.pick([...'"\\0-.e,:[]{} ', "12345678901234567890"])).join("");
  const outcome = (parse) => {
    try {
      return JSON.stringify(parse(text), (_, value) => (typeof value === "bigint" ? Number(value) : value));
    } catch (error) {
      return error.name;
    }
  };
  assert.equal(outcome(parseJSON), outcome(JSON.parse), text);
});

property("a damaged attachment fails only its call", (random, cbor) => {
  const data = encodeMessage({ item: [NaN, random.tree(() => random.cborScalar())] }, cbor);
  const attachment = data.subarray(5 + new DataView(data.buffer).getUint32(1));
  assert.ok(receive(cbor, attachment.subarray(0, random.below(attachment.length))).undecodable);
  const message = receive(cbor, Uint8Array.from(random.mutated(attachment, () => random.below(256))));
  assert.equal(message.u, "7");
  assert.ok(!message.undecodable || message.item[0] === null);
}, "cborg");

property("a pointer selects only a value of the message", (random, cbor) => {
  const pointer = random.list(3, () => `/${random.pick(["item", "0", "__proto__", "constructor", "prototype", "x"])}`).join("");
  const text = Buffer.from(JSON.stringify({ item: [null], cbor: [[pointer, 1]] }));
  const message = decodeMessage(Uint8Array.from([0, 0, 0, 0, text.length, ...text, 1]).buffer, cbor);
  assert.equal(message.undecodable === undefined, ["", "/item", "/item/0"].includes(pointer), pointer);
}, "cborg");

property("typed arrays have the layout of RFC 8746", (random, cbor) => {
  const [tag, type, width] = random.pick([
    [65, "Uint16", 2], [66, "Uint32", 4], [67, "BigUint64", 8], [73, "Int16", 2], [74, "Int32", 4], [75, "BigInt64", 8], [81, "Float32", 4], [82, "Float64", 8],
  ]);
  const [little, rows, columns] = [random.below(2), random.below(4), random.below(4)];
  const bytes = random.bytes(rows * columns * width);
  const element = (i) => new DataView(bytes.buffer)[`get${type}`](i * width, little);
  const want = Array.from({ length: rows }, (_, row) => Array.from({ length: columns }, (_, column) => element(row * columns + column)));
  const array = (data) => receive(cbor, shaped(cbor, [rows, columns], new cbor.Tagged(tag + 4 * little, data)));
  assert.deepEqual(array(bytes).item[0].map((row) => [...row]), want);
  assert.ok(array(Uint8Array.from([...bytes, 0])).undecodable);
}, "cborg");

property("an array has the shape that it states, or is rejected", (random, cbor) => {
  const shape = random.list(4, () => random.pick([0, 1, 1, 2, 2, 3, -1, -2, 0.5, "2", 2 ** 40]));
  const elements = Array.from({ length: random.pick([0, 1, 2, 4, 6]) }, (_, i) => i);
  const { item, undecodable } = receive(cbor, shaped(cbor, shape, elements));
  const fits = (value, [length, ...inner]) => length === undefined || (value.length === length && value.every((row) => fits(row, inner)));
  if (!undecodable) assert.ok(fits(item[0], shape), `${shape}`);
  if (!undecodable) assert.deepEqual(item.flat(Infinity), elements);
}, "cborg");

test("a few bytes cannot claim many rows", async () => {
  const cbor = await load("cborg");
  assert.deepEqual(receive(cbor, shaped(cbor, [2, 0, 2 ** 40], [])).item, [[[], []]]);
  assert.match(receive(cbor, shaped(cbor, [2 ** 20, 1, 0], [])).undecodable, /empty rows/);
  assert.match(receive(cbor, shaped(cbor, [2, 0], []), shaped(cbor, [2 ** 20, 0], [])).undecodable, /empty rows/);
  assert.match(receive(cbor, shaped(cbor, Array(65).fill(1), [1])).undecodable, /at most 64 lengths/);
});

property("quoted values survive a .env file", (random) => {
  const want = {};
  const lines = random.list(4, () => {
    const [name, value] = [random.pick([..."ABC"]), random.text()];
    const [single, double] = [`'${value.replaceAll("'", `'"'"'`)}'`, `"${value.replace(/["\\$]/g, "\\$&")}"`];
    const quoted = value.includes("\\") ? double : random.pick([single, double]); // \' may be an apostrophe
    want[name] = value;
    return [`${random.pick(["", "export "])}${name}=${quoted}${random.pick(["", " # c"])}`, random.pick(["", "[section]", `#${random.text().replaceAll("\n", "")}`])];
  });
  const text = lines.flat().join(random.pick(["\n", "\r\n"]));
  const { values } = parseDotenv(random.pick([Buffer.from(text), Buffer.from(`\ufeff${text}`, "utf16le")]), {});
  assert.deepEqual(Object.fromEntries(values), want);
});

test("the .env reader agrees with the vectors that it shares with the other languages", () => {
  const vectors = JSON.parse(readFileSync(new URL("../../../internal/config/dotenv/testdata/vectors.json", import.meta.url)));
  for (const { text, hex, values, errors = [], unreadable } of vectors) {
    const parse = () => parseDotenv(hex ? Buffer.from(hex, "hex") : Buffer.from(text), { SET: "of the environment" });
    if (unreadable) {
      assert.throws(parse, new RegExp(unreadable), hex);
      continue;
    }
    const file = parse();
    assert.deepEqual([Object.fromEntries(file.values), [...file.errors.keys()].sort()], [values, errors], text ?? hex);
  }
});

property("no .env text changes an earlier line", (random) => {
  const rest = random.list(9, () => random.text([...words, "B=", "\nB=", "${", ":-", ":?", "}"])).join("");
  assert.equal(parseDotenv(Buffer.from(`FIRST=1\n${rest}`), {}).values.get("FIRST"), "1");
});

property("a list of URLs splits into them", (random) => {
  const urls = random.list(3, (i) => `ws://h${i}${random.pick(["", ":1/p,q", "?k=a,b", "/?k=a,b,c@d"])}`);
  assert.deepEqual(splitURLs(urls.map((url) => url + random.pick([",", " , ", ",,"])).join("")), urls);
});

property("a redacted URL has no password and no query", (random) => {
  const [scheme, address] = [random.pick(["ws://", "wss://"]), random.pick(["a", "a:1", "[::1]:1", "a/b", "a:1/b:c"])];
  const secret = `s${random.text([..."s1:/?#@"])}`;
  for (const url of [`${scheme}${address}?k=${secret}`, `${scheme}user:${secret.replaceAll("@", "")}@${address}`]) {
    assert.equal(redact(url), scheme + address, url);
  }
});
