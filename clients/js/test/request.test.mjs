import assert from "node:assert/strict";
import { test } from "node:test";
import { Cluster, Keywords } from "../mpreg.mjs";
import { connected, fakeNode } from "./support.mjs";

const offline = new Cluster([]);
const wire = (request) => JSON.parse(JSON.stringify(request.message()));

test("an unknown option or a wrong type throws, and an unset one does not", () => {
  assert.throws(() => offline.with({ timeoutMs: 1 }), /unknown call option "timeoutMs"/);
  assert.throws(() => offline.with({ constructor: 1 }), /unknown call option/);
  assert.throws(() => offline.with({ timeout: "5s" }), /must be of type number, not string/);
  assert.throws(() => offline.with({ codec: "cbor" }), /needs the cbor option/);
  assert.throws(() => new Cluster([], { ssl: {} }), /unknown Cluster option "ssl"/);
  assert.throws(() => new Cluster([], { tls: { caFile: "" } }), /unknown tls option/);
  assert.throws(() => offline.offer({ f: { run() {}, max_concurrent: 1 } }), /unknown function "f" option "max_concurrent"/);
  assert.throws(() => offline.offer({ f: {} }), /needs the option run or module/);
  assert.throws(() => offline.request().add("f").optional({ after: 1 }), /unknown optional\(\) option "after"/);
  const view = offline.with({ node: "a" }).with({ node: undefined, other: undefined, signal: null, onEvent: false });
  assert.equal(view.settings.node, undefined);
});

test("references are found at any depth, in explicit mode", () => {
  const request = offline.with({ at: "gpu" }).request();
  const a = request.add("f");
  request.addAt("x", "g", [{ "~/": a.field("k", 0) }], new Map([["m", a]]), new Keywords(JSON.parse('{"__proto__":1}')));
  request.returns(a);
  assert.deepEqual(wire(request), {
    refs: "explicit",
    return: ["f"],
    cmds: [
      { name: "f", fun: "f", locs: ["gpu"], args: [], kwargs: {}, refs: {} },
      {
        name: "g", fun: "g", locs: ["gpu", "x"], args: [[{ "~/": null }], { m: null }], kwargs: { ["__proto__"]: 1 },
        refs: { "/args/0/0/~0~1": ["f", "k", 0], "/args/1/m": ["f"] },
      },
    ],
  });
  assert.throws(() => offline.request().add("g", a), /belongs to another request/);
});

test("a view with options, or a request, is no argument", () => {
  const view = offline.with({ timeout: 5 });
  assert.throws(() => offline.request().add("f", 1, view), /cannot send a client at \/args\/1; .*with\(\)/);
  assert.throws(() => offline.request().add("f", { of: offline.request() }), /cannot send a request at \/args\/0\/of/);
});

test("command options use strict mode, and override those of the view", () => {
  const request = offline.with({ key: 7, prefer: "zone=a" }).request();
  const list = request.add("list").atEach("a", ["b"]).requireShards(2).optional({ timeout: 50, fallback: [] });
  request.add("count", list.field(0, "ids").each()).key(list.field(0, "ids").each()).prefer("zone=b");
  const { refs, cmds: [first, second] } = wire(request);
  assert.equal(refs, "strict");
  assert.deepEqual([first.key, first.prefer, first.at_each, first.require_shards, first.optional], [7, ["zone=a"], ["a", "b"], 2, { after_ms: 50, fallback: [] }]);
  assert.deepEqual([second.key, second.prefer, second.for_each], [undefined, ["zone=b"], ["/args/0", "/key"]]);
  assert.deepEqual(second.refs["/key"], ["list", 0, "ids"]);
});

test("a loc can come from a result", () => {
  const request = offline.request();
  const lines = request.add("lines");
  const reserve = request.add("reserve").atResult("a/b", lines.each().field("place")).atResult("", lines.field(0));
  assert.throws(() => reserve.atResult("region", "eu"), TypeError);
  assert.throws(() => reserve.atResult("", lines.field(1)), /already takes a loc/);
  const { cmds: [, second] } = wire(request);
  assert.deepEqual(second.refs, { "/at/a~1b": ["lines"], "/at": ["lines", 0] });
  assert.deepEqual([second.for_each, second.item_paths], [["/at/a~1b"], { "/at/a~1b": ["place"] }]);
});

test("a key of a fan-out refers to that part of each result", async (t) => {
  const { cluster, peer } = await connected(t, [await fakeNode(t)]);
  const request = cluster.request();
  const shards = request.add("shards").atEach("a", "b");
  const mapped = request.add("mapped", shards.field("result").each().field("id"));
  request.add("merge", shards.field("result").field(0), { of: mapped.field("result", "n") }, shards.field("1", "n"), shards.field(1));
  const running = request.run();
  const { u, cmds: [, map, merge] } = await peer.next();
  assert.deepEqual([map.refs, map.for_each, map.item_paths], [{ "/args/0": ["shards"] }, ["/args/0"], { "/args/0": ["result", "id"] }]);
  assert.deepEqual(Object.values(merge.refs), [["shards"], ["mapped"], ["shards", "1", "n"], ["shards", 1]]);
  assert.deepEqual([merge.for_each, merge.item_paths], [undefined, { "/args/0": ["result", 0], "/args/1/of": ["result", "n"] }]);
  peer.send({ role: "rpc-response", u, r: { shards: [{ result: 1 }, { result: 2 }] }, error: null });
  assert.deepEqual((await running)(shards.field("result")), [1, 2]);
});

test("names never collide, and fit the limit", () => {
  const request = offline.request();
  const long = "é".repeat(256);
  const names = ["f", "f 2", "f", "f 3", long, long, ...Array(10_000).fill("f")].map((fun) => request.add(fun).name);
  assert.equal(new Set(names).size, names.length);
  assert.ok(names.every((name) => name.length <= 256));
});

test("options reach the wire, and execute keeps the fields that no option sets", async (t) => {
  const { cluster, peer } = await connected(t, [await fakeNode(t)]);
  const view = cluster.with({ hedge: 20, wait: true, clusterId: "c", traceparent: () => "00-trace", headers: { a: "b" } });
  const cmds = [{ name: "x", fun: "f" }];
  const results = view.execute({ cmds, node: "n", u: "mine" });
  const { u, ...message } = await peer.answer(1);
  assert.notEqual(u, "mine");
  assert.deepEqual(message, {
    role: "rpc", cmds, node: "n", hedge: true, hedge_ms: 20, wait_for_route: true, cluster_id: "c", traceparent: "00-trace", headers: { a: "b" },
  });
  assert.deepEqual(await results, { x: 1 });
  await assert.rejects(cluster.with({ key: "k" }).execute({ cmds }), /need a request with "refs"/);
});

test("a reference to a field selects that part of the result", async (t) => {
  const { cluster, peer } = await connected(t, [await fakeNode(t)]);
  const request = cluster.request();
  const user = request.add("user");
  const running = request.run();
  await peer.answer({ ids: [7, 8] });
  const results = await running;
  assert.deepEqual([user.field("ids", 1), user.field("name", 0), user].map((part) => results(part)), [8, undefined, { ids: [7, 8] }]);
});
