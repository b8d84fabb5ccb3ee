import assert from "node:assert/strict";
import { runInNewContext } from "node:vm";
import { client, connected, failure, fakeNode, load, outcome, test } from "./support.mjs";

const cborNode = (t) => fakeNode(t); // it selects the first subprotocol, which must be mpreg.cbor

/** Returns a binary message whose only attachment is at a pointer. */
function withAttachment(message, pointer, hex) {
  const text = Buffer.from(JSON.stringify({ ...message, cbor: [[pointer, hex.length / 2]] }));
  const header = Buffer.alloc(5);
  header.writeUInt32BE(text.length, 1);
  return Buffer.concat([header, text, Buffer.from(hex, "hex")]);
}

test("values have exact JSON forms, also on a node without attachments", async (t) => {
  const cbor = await load("cborg");
  const { cluster, peer } = await connected(t, [await fakeNode(t, { protocol: "mpreg" })], { cbor });
  for (const [value, want] of [
    [[2n ** 64n + 1n, -5n, 2 ** 60, -0], "[18446744073709551617,-5,1.152921504606847e+18,-0]"],
    [[Buffer.from("xhi").subarray(1), new Uint8Array([1, 2]).buffer, new DataView(new Uint8Array([0, 255]).buffer, 1)], '[{"type":"Buffer","data":[104,105]},"AQI=","/w=="]'],
    [[new Float32Array([1.5]), new BigInt64Array([2n ** 62n])], "[[1.5],[4611686018427387904]]"],
    [[new Date(0), new Set([1]), new Map([["__proto__", 1]])], '["1970-01-01T00:00:00.000Z",[1],{"__proto__":1}]'],
    [[undefined, { a: undefined, method() {} }, new URL("ws://a/"), new (class { x = 1; })()], '[null,{},"ws://a/",{"x":1}]'],
    [runInNewContext('[new Map([["a", 1]]), new Uint8Array(1), {}]'), '[{"a":1},"AA==",{}]'],
  ]) {
    const call = cluster.call("f", ...value);
    assert.ok((await peer.answer()).text.includes(`"args":${want}`), want);
    await call;
  }
});

test("a value that would change is rejected before it is sent", async (t) => {
  const { cluster, peer } = await connected(t, [await fakeNode(t)]);
  const cycle = {};
  cycle.self = cycle;
  for (const value of [NaN, [Infinity], new Float64Array([NaN]), new Map([[1, 2]]), new Date(NaN), cycle, () => {}, Symbol(), Promise.resolve(), /x/, new Error()]) {
    assert.deepEqual(await outcome(cluster.call("f", value)), [1006, "no"]);
  }
  assert.match((await failure(cluster.call("f", 0, { a: [NaN] }))).message, /cannot send NaN at \/cmds\/0\/args\/1\/a\/0/);
  await peer.sync();
  assert.deepEqual(peer.values, []);
});

test("arguments are copied when the call is made", async (t) => {
  const node = await fakeNode(t);
  const args = [Buffer.from([1]), { n: 1 }];
  const call = client(t, node.url).call("f", ...args);
  args[0][0] = args[1].n = 2;
  assert.deepEqual((await (await node.next()).answer()).cmds[0].args, [{ type: "Buffer", data: [1] }, { n: 1 }]);
  await call;
});

test("only integers beyond 2^53 arrive as bigints", async (t) => {
  const { cluster, peer } = await connected(t, [await fakeNode(t)]);
  for (const [text, want] of [
    ["[9007199254740991,9007199254740992, -9007199254740993]", [9007199254740991, 9007199254740992n, -9007199254740993n]],
    ["[12345678901234567890.0,1e20,0.12345678901234567,12345678901234567890e0]", [12345678901234567000, 1e20, 0.12345678901234566, 12345678901234567000]],
    [String.raw`["\\",12345678901234567890,"\":12345678901234567890,"]`, ["\\", 12345678901234567890n, '":12345678901234567890,']],
    ['{"__proto__":12345678901234567890}', { ["__proto__"]: 12345678901234567890n }],
  ]) {
    const call = cluster.call("f");
    peer.send(`{"role":"rpc-response","u":"${(await peer.next()).u}","r":{"f":${text}}}`);
    assert.deepEqual(await call, want);
  }
});

test("only values that need CBOR are attached", async (t) => {
  const cbor = await load("cborg");
  const { cluster, peer } = await connected(t, [await cborNode(t)], { cbor });
  const call = cluster.call("f", 1n, new Float32Array([1]), { b: new Uint8Array([7]), a: 2n ** 64n });
  const { binary } = await peer.next();
  const end = 5 + binary.readUInt32BE(1);
  const message = JSON.parse(binary.subarray(5, end));
  assert.deepEqual([binary[0], message.accept, message.cmds[0].args], [0, "cbor", [1, null, null]]);
  assert.deepEqual(message.cbor, [["/cmds/0/args/1", 7], ["/cmds/0/args/2", 18]]);
  assert.equal(binary.subarray(end).toString("hex"), "d855440000803f" + "a2616241076161c249010000000000000000");
  peer.succeed(message);
  await call;

  const text = cluster.with({ codec: "json" }).call("f", new Uint8Array([7]));
  assert.deepEqual((await peer.answer()).cmds[0].args, ["Bw=="]);
  await text;
  assert.deepEqual(await outcome(cluster.call("f", [NaN, "\ud800"])), [1006, "no"]);
});

test("attachments from other languages are decoded, and a bad one fails only its call", async (t) => {
  const cbor = await load("cborg");
  const { cluster, peer } = await connected(t, [await cborNode(t)], { cbor });
  const receive = async (hex) => {
    const call = cluster.call("f");
    peer.ws.send(withAttachment({ role: "rpc-response", u: (await peer.next()).u, r: { f: null } }, "/r/f", hex));
    return call;
  };
  for (const hex of ["d9ffff00", "ff", "d8554100", "d82882820205d84043010203", "d82882821affffffff0080"]) {
    assert.deepEqual(await outcome(receive(hex)), [1002, "yes"], hex);
  }
  for (const [hex, want] of [
    ["c11a514b67b0", new Date("2013-03-21T20:04:00Z")],
    ["c349010000000000000000", -18446744073709551617n],
    ["83c48221196ab3c4822224c4820205", ["273.15", "-0.005", "5e2"]],
    ["d82550000102030405060708090a0b0c0d0e0f", "00010203-0405-0607-0809-0a0b0c0d0e0f"],
    ["d903ec6a323032362d30332d3031", "2026-03-01"],
    ["d8414400010100", new Uint16Array([1, 256])],
    ["d85446003c00c1007c", new Float32Array([1, -2.5, Infinity])],
    ["d82882820202d8484401020304", [new Int8Array([1, 2]), new Int8Array([3, 4])]],
    ["d8288282020182f5f4", [[true], [false]]],
    ["a101a1695f5f70726f746f5f5f02", new Map([[1, { ["__proto__"]: 2 }]])],
  ]) {
    assert.deepEqual(await receive(hex), want);
  }
});
