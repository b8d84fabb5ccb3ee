import assert from "node:assert/strict";
import { test } from "node:test";
import { client, fakeNode } from "./support.mjs";

const isWrapped = (value) => typeof value === "object" && value !== null && !(value instanceof Promise);

/** Wraps each object when it is read. Its set trap ignores the receiver. */
function onRead(value) {
  if (!isWrapped(value)) return value;
  return new Proxy(value, { get: (...args) => onRead(Reflect.get(...args)), set: (target, key, part) => Reflect.set(target, key, part) });
}

/** Replaces the writable properties of each object with proxies, in place. */
function inPlace(value, seen = new Set()) {
  if (!isWrapped(value) || Symbol.iterator in value || seen.has(value)) return value;
  seen.add(value);
  for (const key of Reflect.ownKeys(value)) {
    if (Object.getOwnPropertyDescriptor(value, key).writable) value[key] = inPlace(value[key], seen);
  }
  return new Proxy(value, {});
}

for (const reactive of [onRead, inPlace]) {
  test(`a client, its streams, requests and workers work in a proxy: ${reactive.name}`, async (t) => {
    const node = await fakeNode(t);
    const cluster = reactive(client(t, node.url));
    const call = reactive(cluster.with({ headers: { a: "b" } })).call("f", reactive({ list: [1] }));
    const peer = await node.next();
    const { headers, cmds } = await peer.answer(1);
    assert.deepEqual([await call, headers, cmds[0].args, { ...cluster.settings }], [1, { a: "b" }, [{ list: [1] }], {}]);

    const items = reactive(cluster.stream("f"));
    const first = items.next();
    peer.send({ role: "rpc-item", u: (await peer.next()).u, item: 2 });
    assert.equal((await first).value, 2);
    await items.return();
    assert.equal((await peer.next()).role, "cancel");

    const request = reactive(cluster.request());
    const a = reactive(request.addAt("x", "a")).at("y").prefer("z").atEach("s").requireShards(1).optional();
    const b = reactive(request.add("b", reactive(a.field(0)).each())).key(reactive(a));
    request.returns(b);
    const results = request.run();
    assert.deepEqual((await peer.answer(3)).cmds[1].refs, { "/args/0": ["a", 0], "/key": ["a"] });
    assert.equal((await results)(b), 3);

    const worker = reactive(cluster.offer({ nested() { return reactive(this).cluster.call("g"); } }));
    await peer.answer();
    await worker.ready;
    peer.call("w", "nested");
    assert.equal((await peer.answer(4)).on_behalf_of, "w");
    assert.equal((await peer.next()).answer, 4);
    await Promise.all([worker.stop(), peer.answer()]);
    cluster.close();
    await peer.closed;
  });
}
