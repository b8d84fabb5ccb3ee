import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { runInNewContext } from "node:vm";
import { Busy, MpregError } from "../mpreg.mjs";
import { connected, fakeNode, load, outcome, test } from "./support.mjs";
import { serving } from "./workers.mjs";

test("toJSON and boxed values work as in JSON.stringify, in arguments and results", async (t) => {
  BigInt.prototype.toJSON = function () { return JSON.rawJSON && this > 9n ? JSON.rawJSON(String(this)) : String(this); };
  t.after(() => delete BigInt.prototype.toJSON);
  const custom = (Base) => class extends Base { toJSON() { return Base.name; } };
  const values = [
    5n, 2n ** 64n, new (custom(Date))(0), new (custom(Array))(), new (custom(Uint8Array))(1), Object("a"), Object(3), Object(false),
    { a: 1, secret: 2, toJSON() { return { ...this, secret: undefined }; } },
  ];
  const { cluster, peer, call } = await serving(t, { f: () => values });
  assert.ok((await call("f")).text.includes(`"answer":${JSON.stringify(values)}`));
  const sent = cluster.call("g", ...values);
  assert.ok((await peer.answer()).text.includes(`"args":${JSON.stringify(values)}`));
  await sent;
});

test("negative zero and clamped arrays are the same in JSON and CBOR", async (t) => {
  const cbor = await load("cborg");
  const { cluster, peer } = await connected(t, [await fakeNode(t, { protocol: "mpreg.cbor" })], { cbor });
  const text = cluster.with({ codec: "json" }).call("f", new Uint8ClampedArray([1, 2]));
  assert.deepEqual((await peer.answer()).cmds[0].args, [[1, 2]]);
  await text;
  cluster.call("f", [-0, 0, new Uint8Array(1)]).catch(() => {});
  const { binary } = await peer.next();
  assert.deepEqual(cbor.decode(binary.subarray(5 + binary.readUInt32BE(1))).slice(0, 2), [-0, 0]);
});

test("a Date beyond the year 9999 has a JSON form only", async (t) => {
  const cbor = await load("cborg");
  const { cluster, peer } = await connected(t, [await fakeNode(t, { protocol: "mpreg.cbor" })], { cbor });
  const latest = new Date(8.64e15);
  assert.deepEqual(await outcome(cluster.call("f", latest)), [1006, "no"]);
  const call = cluster.with({ codec: "json" }).call("f", latest);
  assert.deepEqual((await peer.answer()).cmds[0].args, [latest.toJSON()]);
  await call;
});

test("an iterable result with data of its own is a value, and others are streams", async (t) => {
  const iterable = { async *[Symbol.asyncIterator]() { yield 1; } };
  const { call } = await serving(t, { page: () => ({ ...iterable, cursor: "c" }), bare: () => iterable, readable: () => Readable.from([1]) });
  assert.deepEqual((await call("page")).answer, { cursor: "c" });
  assert.deepEqual((await call("bare")).answer, [1]);
  assert.deepEqual((await call("readable")).answer, [1]);
});

test("an object whose properties are not its contents is rejected at any depth", async (t) => {
  const labeled = (object) => Object.assign(object, { label: "a" });
  const values = [
    ...[new File(["a"], "a"), new Response("a"), new Headers({ a: "b" }), Promise.resolve(), /x/, new WeakMap(), [1].values(), new ReadableStream()].map(labeled),
    runInNewContext("Object.assign(/x/, { label: 1 })"), Readable.from([1]), { then() {} }, { *[Symbol.iterator]() { yield 1; } },
    new (class { #id = 1; get id() { return this.#id; } })(), Object.create({ inherited: 1 }), new Proxy(new Uint8Array(1), {}),
    new Map([[new URL("ws://a/"), 1], ["ws://a/", 2]]), new (class extends (class { #id = 1; read() { return this.#id; } }) {})(),
  ];
  const { cluster, call } = await serving(t, { result: (i) => ({ a: [values[i]] }), *item(i) { yield { a: [values[i]] }; } });
  for (const [i, value] of values.entries()) {
    assert.deepEqual(await outcome(cluster.call("f", { a: [value] })), [1006, "no"], `argument ${i}`);
    assert.equal((await call("result", { args: [i] })).error?.code, 1002, `result ${i}`);
    assert.equal((await call("item", { args: [i], stream: true })).error?.code, 1002, `item ${i}`);
  }
});

test("a function is rejected as a result and as an item", async (t) => {
  const { call } = await serving(t, { result: () => () => {}, *item() { yield () => {}; } });
  assert.equal((await call("result")).error?.code, 1002);
  assert.equal((await call("item", { stream: true })).error?.code, 1002);
});

test("a class without private fields of its instances may be empty", async (t) => {
  class Empty {
    static #color = "color: #fff;";
    #read() { return Empty.#color; }
    style() { return this.#read(); }
  }
  const { call } = await serving(t, { f: () => new Empty() });
  assert.deepEqual((await call("f")).answer, {});
});

test("a program's own classes are sent as their properties, whatever their names", async (t) => {
  const tagged = new (class { id = 1; get [Symbol.toStringTag]() { return "Request"; } })();
  const values = [tagged, new (class extends EventTarget { id = 2; })(), new (class { method() {} })(), Object.create(null)];
  const { call } = await serving(t, { f: () => values });
  assert.deepEqual((await call("f")).answer, [{ id: 1 }, { id: 2 }, {}, {}]);
});

test("a list has each item as it was yielded", async (t) => {
  const { call } = await serving(t, {
    *reuse() {
      const item = { bytes: new Int8Array(1) };
      for (item.i = 0; item.i < 2; item.bytes[0] = ++item.i) yield item;
    },
    *unsendable() { yield Symbol(); },
  });
  assert.deepEqual((await call("reuse")).answer, [{ bytes: [0], i: 0 }, { bytes: [1], i: 1 }]);
  assert.equal((await call("unsendable")).error.code, 1002);
});

test("Busy after an item does not decline the call", async (t) => {
  const { call } = await serving(t, { *f(n) { if (n) yield 1; throw new Busy(); } });
  assert.equal((await call("f", { args: [0] })).executed, "no");
  assert.equal((await call("f", { args: [1] })).executed, undefined);
});

test("a detail that cannot be sent does not cost the others", async (t) => {
  const details = { a: 1, n: NaN, deep: { b: 2, cause: new Error() } };
  details.cycle = details;
  const { call } = await serving(t, { f() { throw new MpregError(2001, "m", details); } });
  assert.deepEqual((await call("f")).error.details, { a: 1, n: null, deep: { b: 2, cause: {} } });
});
