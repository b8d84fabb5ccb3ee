// Runs against a real node with mutual TLS and a token, which TestJavaScriptLive in test/clienttest starts and
// describes in the .env file of the working directory.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { Keywords } from "../mpreg.mjs";
import { client, failure, load, outcome, test } from "./support.mjs";

test("the TLS options work with an explicit URL, and a missing CA is explained", async (t) => {
  const env = Object.fromEntries(readFileSync(".env", "utf8").trim().split("\n").map((line) => line.split("=")));
  const [ca, cert, key] = ["CA", "CERT", "KEY"].map((name) => readFileSync(env[`MPREG_TLS_${name}`]));
  assert.equal(await client(t, env.MPREG_URL, { tls: { ca, cert, key }, tokenFile: env.MPREG_TOKEN_FILE }).call("echo", 1), 1);
  assert.match((await failure(client(t, env.MPREG_URL).call("echo", 1))).message, /certificate.*set MPREG_TLS_CA/);
});

for (const name of ["JSON", "CBOR"]) {
  test(`Go functions receive values in ${name}`, async (t) => {
    const cluster = client(t, undefined, name === "CBOR" ? { cbor: await load("cborg") } : {});
    const args = [Buffer.from([1, 2]), new Date(86_400_000), new Float32Array([1.5, 2]), new Map([["a", 1]]), new Set(["x"]), 2n ** 63n - 1n, -0, 2 ** 53];
    assert.equal(await cluster.call("show", ...args), "0102 86400 [1.5 2] map[a:1] [x] 9223372036854775807 0 9007199254740992");
    assert.deepEqual(await cluster.call("echos", 2n ** 70n, 1e21, 2 ** 60), [2n ** 70n, 1e21, 2 ** 60]);
  });
}

test("values keep their types between a caller and a worker, with CBOR", async (t) => {
  const cbor = await load("cborg");
  const cluster = client(t, undefined, { cbor });
  await client(t, undefined, { cbor }).offer({ same: (...args) => args, *items(value) { yield value; } }).ready;
  const values = [
    new Uint8Array([0, 255]), new Float32Array(100_000).fill(0.1), new BigUint64Array([2n ** 63n]), new Date(1e12 + 1), [NaN, -Infinity],
    new Set([1, "a"]), new Map([[1, { ["__proto__"]: -(2n ** 80n) }]]),
  ];
  assert.deepEqual(await cluster.call("same", ...values, new Keywords({ "a/b": values[0] })), [...values, { "a/b": values[0] }]);
  assert.deepEqual((await cluster.stream("items", values).next()).value, values);

  const request = cluster.request();
  const both = request.add("same", { bytes: values[0], sum: request.add("echo", 3) });
  const fallback = request.add("missing").optional({ fallback: values[0] });
  const results = await request.run();
  assert.deepEqual([results(both), results(fallback)], [[{ bytes: values[0], sum: 3 }], values[0]]);

  assert.equal(await cluster.call("bytes"), "aGk=");
  assert.deepEqual(await cluster.with({ codec: "cbor" }).call("bytes"), new Uint8Array([104, 105]));
  assert.deepEqual(await client(t).call("same", 1n), [1]);
});

test("fan-outs report their shards and missing parts", async (t) => {
  const cluster = client(t);
  await cluster.offer({
    search: { locs: ["shard=0", "shard=1"], run() { return this.shard === "shard=0" ? [1, 2] : Promise.reject(new Error("down")); } },
    double: (n) => 2 * n,
  }).ready;
  const request = cluster.with({ prefer: "zone=a", hedge: true }).request();
  const hits = request.add("search").atEach("shard=*").requireShards(2).optional({ fallback: [] });
  const doubled = request.add("double", hits.field(0).each()).key(hits.field(0).each());
  request.returns(hits);
  const results = await request.run();
  assert.deepEqual([results(hits), results(doubled)], [[[1, 2], []], [2, 4]]);
  assert.deepEqual([results.shards(hits), results.missing(hits)], [["shard=0", "shard=1"], ["shard=1"]]);
  assert.deepEqual(results.leftOut.map(({ error }) => [error.code, error.executed]), [[1003, "yes"]]);
});

test("a second offer has a schema, and outlives the first", async (t) => {
  const cluster = client(t);
  const first = cluster.offer({ one: () => 1, two: () => "replaced" });
  const schema = { params: [{ type: "integer", title: "n" }], result: { type: "integer" } };
  await Promise.all([first.ready, cluster.offer({ two: { run: () => 2, schema, signature: "(n: number) => number" } }).ready]);
  assert.deepEqual([await cluster.call("one"), await cluster.call("two", 0)], [1, 2]);
  await first.stop();
  assert.deepEqual([await outcome(cluster.call("one")), await cluster.call("two", 0)], [[1012, "no"], 2]);
  const [description] = await cluster.call("mpreg.describe", "two");
  assert.deepEqual([description.signature, description.params[0].type], ["(n: number) => number", "integer"]);
});
