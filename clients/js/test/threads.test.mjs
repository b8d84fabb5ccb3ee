import assert from "node:assert/strict";
import { test } from "node:test";
import { client, failure, fakeNode } from "./support.mjs";
import { fail, reject, rejectLater } from "./thread-functions.mjs";
import { serving } from "./workers.mjs";

const module = new URL("thread-functions.mjs", import.meta.url);

test("a thread's result is converted like any other", async (t) => {
  const { call } = await serving(t, { value: { module } });
  assert.match((await call("value")).text, /"answer":{"url":"http:\/\/a\/b","account":{"id":1},"bytes":"aGk=","big":1152921504606846976}/);
  assert.deepEqual((await call("value", { args: ["details"] })).error.details, { account: { id: 1 } });
  assert.equal((await call("value", { args: ["unsendable"] })).error.code, 1002);
});

test("an exception shows its type, in a thread or not", async (t) => {
  const { call } = await serving(t, { inline: fail, fail: { module } });
  for (const [what, want] of Object.entries({
    builtin: "RangeError: too far",
    subclass: "QuotaError: used up",
    silent: "QuotaError",
    named: "TimeoutError: too late",
    plain: "no luck",
    coded: "sold out",
    text: "only text",
  })) {
    for (const name of ["inline", "fail"]) assert.equal((await call(name, { args: [what] })).error.message, want, name);
  }
});

test("only an MpregError, from any copy of the package, has a code and details for the caller", async (t) => {
  const { call, peer } = await serving(t, { inline: reject, inlineLater: rejectLater, reject: { module }, rejectLater: { module } });
  for (const [what, want] of Object.entries({
    library: [1003, {}],
    object: [1003, {}],
    namesake: [1003, {}],
    subclass: [2001, { tray: 2 }],
    copy: [2001, { tray: 2 }],
  })) {
    const check = (name, { error, text }) => {
      assert.deepEqual([error.code, error.details ?? {}], want, `${name}: ${what}`);
      assert.doesNotMatch(text, /s3cret/);
    };
    for (const name of ["inline", "reject"]) check(name, await call(name, { args: [what] }));
    for (const name of ["inlineLater", "rejectLater"]) {
      check(name, await call(name, { args: [what] }));
      assert.equal((await call(name, { args: [what], stream: true, window: 8 })).item, 1);
      check(name, await peer.next());
    }
  }
  for (const name of ["inline", "reject"]) assert.equal((await call(name, { args: ["busy"] })).executed, "no", name);
});

test("a generator in a thread is a stream that can fail and be canceled", async (t) => {
  const { call, peer } = await serving(t, { count: { module, maxConcurrent: 1 } });
  assert.deepEqual((await call("count", { args: [3] })).answer, [0, 1, 2]);
  assert.equal((await call("count", { args: [1] })).error.code, 2002);
  assert.equal((await call("count", { args: [1e9], stream: true, window: 1 })).item, 0);
  peer.send({ role: "ack", u: "w", n: 1 });
  assert.equal((await peer.next()).item, 1);
  peer.send({ role: "cancel", u: "w" });
  assert.ok((await peer.next()).error);
  assert.deepEqual((await call("count", { args: [2] })).answer, [0, 1]);
});

test("a function that cannot be imported is not registered", async (t) => {
  const node = await fakeNode(t);
  const cluster = client(t, node.url);
  assert.match((await failure(cluster.offer({ missing: { module } }).ready)).message, /exports no function missing/);
  assert.match((await failure(cluster.offer({ f: { module: new URL("none.mjs", module) } }).ready)).message, /none\.mjs/);
  assert.match(cluster.logged.values[0].message, /cannot register functions/);
  assert.deepEqual(node.values, []);
});

test("an offer inside a thread starts no further thread before it is called", async (t) => {
  const { node, call } = await serving(t, { nested: { module } });
  const response = call("nested", { args: [node.url] });
  await (await node.next()).answer();
  assert.equal((await response).answer, true);
});

test("the option module needs Node.js", async (t) => {
  const versions = Object.getOwnPropertyDescriptor(process, "versions");
  Object.defineProperty(process, "versions", { value: { ...process.versions, node: undefined } });
  const { Cluster } = await import("../mpreg.mjs?browser").finally(() => Object.defineProperty(process, "versions", versions));
  const cluster = new Cluster((await fakeNode(t)).url);
  assert.throws(() => cluster.offer({ value: { module } }), /needs Node\.js/);
});
