import assert from "node:assert/strict";
import { test } from "node:test";
import { forms, print } from "./printing-functions.mjs";
import { client, fakeNode } from "./support.mjs";
import { serving } from "./workers.mjs";

const headers = { "api-key": "private-header" };
const caller = { name: "alice", claims: { role: "private-claim" } };

for (const [name, offer] of Object.entries({ inline: print, thread: { module: new URL("printing-functions.mjs", import.meta.url) } })) {
  test(`a printed call context has no header values or claims: ${name}`, async (t) => {
    const { call } = await serving(t, { print: offer });
    const { text, ...data } = (await call("print", { headers, caller })).answer;
    assert.doesNotMatch(text, /private/);
    assert.doesNotMatch(text, /parentLink/); // the link holds the token
    assert.match(text, /api-key/);
    assert.deepEqual(data, { headers, caller });
  });
}

test("a printed client or worker has no secrets", async (t) => {
  const node = await fakeNode(t);
  const cluster = client(t, `${node.url}?key=private-query`, { token: "private-token" });
  const view = cluster.with({ headers });
  const worker = view.offer({ print });
  const peer = await node.next();
  await peer.answer(); // the token
  await peer.answer();
  await worker.ready;
  for (const [name, value] of Object.entries({ cluster, view, derived: view.with({ at: "a" }), worker, request: view.request() })) {
    assert.doesNotMatch(forms(value), /private/, name);
  }
  assert.deepEqual(view.settings.headers, { "api-key": "private-header" });
});
