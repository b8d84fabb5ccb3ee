import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { client, failure, fakeNode, outcome } from "./support.mjs";

/** Runs the rest of a test in a new directory with these files and variables. */
function environment(t, files, variables = {}) {
  const [cwd, env] = [process.cwd(), process.env];
  const dir = mkdtempSync(join(tmpdir(), "mpreg-"));
  for (const [name, text] of Object.entries(files)) writeFileSync(join(dir, name), text);
  process.chdir(dir);
  process.env = variables;
  t.after(() => {
    process.chdir(cwd);
    process.env = env;
    rmSync(dir, { recursive: true });
  });
}

/** Returns the token that a client presents. */
async function presented(node, cluster) {
  const call = cluster.call("f");
  const peer = await node.next();
  const { token } = await peer.answer();
  if (token !== undefined) await peer.answer();
  await call;
  return token;
}

test("calls that are rejected with 1009 share one new token, and are sent once more", async (t) => {
  const node = await fakeNode(t);
  let issued = 0;
  const cluster = client(t, node.url, { token: async () => `token ${++issued}` });
  const calls = [cluster.call("f"), outcome(cluster.call("g"))];
  const peer = await node.next();
  assert.equal((await peer.answer()).token, "token 1");
  for (const request of [await peer.next(), await peer.next()]) peer.fail(request, 1009, { executed: "no" });
  assert.equal((await peer.answer()).token, "token 2");
  await peer.answer("ok");
  peer.fail(await peer.next(), 1009, { executed: "no" });
  assert.deepEqual([await Promise.all(calls), issued], [["ok", [1009, "no"]], 2]);
});

test("a call that was running when its token expired is not sent again", async (t) => {
  const node = await fakeNode(t);
  const call = outcome(client(t, node.url, { token: () => String(Math.random()) }).call("f"));
  const peer = await node.next();
  await peer.answer();
  peer.fail(await peer.next(), 1009, { executed: "maybe" });
  assert.deepEqual(await call, [1009, "maybe"]);
});

for (const [name, shortLived] of Object.entries({
  "an expiry": () => ({ token: "first", expires: new Date(Date.now() + 300) }),
  "a JWT": () => `e30.${Buffer.from(JSON.stringify({ exp: Date.now() / 1000 + 0.3 })).toString("base64url")}.signature`,
})) {
  test(`a token with ${name} is renewed without a call`, async (t) => {
    const node = await fakeNode(t);
    let count = 0;
    const call = client(t, node.url, { token: () => (count++ === 0 ? shortLived() : "second") }).call("f");
    const peer = await node.next();
    await peer.answer();
    const messages = [await peer.answer(), await peer.answer()];
    assert.equal(messages.find(({ role }) => role === "auth").token, "second");
    await call;
  });
}

test("a rejected or unavailable token fails the call even with wait", async (t) => {
  const node = await fakeNode(t);
  const rejected = outcome(client(t, node.url, { token: "wrong" }).with({ wait: true }).call("f"));
  const peer = await node.next();
  peer.fail(await peer.next(), 1009, { executed: "no" });
  assert.deepEqual(await rejected, [1009, "no"]);
  const cause = new Error("no identity provider");
  const error = await failure(client(t, node.url, { token: () => Promise.reject(cause) }).call("f"));
  assert.deepEqual([error.code, error.executed, error.cause], [1009, "no", cause]);
});

test(".env and the token file apply only without a URL, and the environment wins", async (t) => {
  const node = await fakeNode(t);
  environment(t, { ".env": `MPREG_URL=${node.url}\nMPREG_TOKEN_FILE=token\nMPREG_TLS_CA=not-needed.pem`, token: "# current\n\nfrom-file\r\nolder\n" });
  assert.equal(await presented(node, client(t)), "from-file");
  assert.equal(await presented(node, client(t, node.url)), undefined);
  assert.equal(await presented(node, client(t, undefined, { token: "option" })), "option");
  process.env.MPREG_TOKEN = "variable";
  assert.equal(await presented(node, client(t)), "variable");
  process.env = { MPREG_URL: node.url, MPREG_SUPERVISED: "1" };
  assert.equal(await presented(node, client(t)), undefined);
  process.env = { MPREG_TOKEN_FILE: "missing" };
  assert.match((await failure(client(t).call("f"))).message, /cannot get a token: ENOENT.*missing/);
});

test("a line of .env that cannot be resolved fails a call only if its variable is needed", async (t) => {
  const node = await fakeNode(t);
  environment(t, { ".env": "MPREG_TOKEN='secret\nMPREG_URL=ws://$HOST:1\n" }, {});
  assert.match((await failure(client(t).call("f"))).message, /MPREG_URL in .env: line 2 refers to an unset variable/);
  process.env.MPREG_URL = node.url;
  assert.match((await failure(client(t).call("f"))).message, /MPREG_TOKEN in .env: line 1 has an unterminated quote$/);
  assert.equal(await presented(node, client(t, undefined, { token: "option" })), "option");
});

test("the environment overrides .env in references, and a NUL byte makes the file unusable", async (t) => {
  const node = await fakeNode(t);
  environment(t, { ".env": `MPREG_URL=${node.url}\nSTAGE=dev\nMPREG_TOKEN=shop-$STAGE\n` }, { STAGE: "prod", MPREG_URL: node.url });
  assert.equal(await presented(node, client(t)), "shop-prod");
  writeFileSync(".env", Buffer.from("A=1\n", "utf16le"), { flag: "a" });
  assert.match((await failure(client(t).call("f"))).message, /cannot read .env: line 4 has a NUL byte/);
});

test("TLS files are read in each encoding", async (t) => {
  const files = { ca: Buffer.from("\ufeffa\r\n", "utf16le"), cert: Buffer.from("\ufeffb\r\n", "utf16le").swap16(), key: "\ufeffc\r\n" };
  environment(t, files, { MPREG_URL: "wss://127.0.0.1:1", MPREG_TLS_CA: "ca", MPREG_TLS_CERT: "cert", MPREG_TLS_KEY: "key" });
  assert.deepEqual((await client(t).connection.config.target()).tls, { ca: "a\n", cert: "b\n", key: "c\n" });
});

test("a client with TLS settings sends no token to another machine without TLS", async (t) => {
  const node = await fakeNode(t);
  const remote = node.url.replace("127.0.0.1", "0.0.0.0"); // not loopback, but it leads to this machine
  const tls = { ca: "-----BEGIN CERTIFICATE-----" };
  environment(t, {}, { MPREG_URL: remote, MPREG_TOKEN: "secret", MPREG_TLS_CA: "unused.pem" });
  for (const cluster of [client(t), client(t, remote, { token: "secret", tls }), client(t, remote.replace("ws:", "HTTP:"), { token: "secret", tls })]) {
    const error = await failure(cluster.with({ wait: true }).call("f"));
    assert.match(error.message, /would send the token unencrypted; use wss:/);
    assert.equal(error.executed, "no");
  }
  process.env.MPREG_URL = `${remote},${node.url}`;
  assert.equal(await presented(node, client(t)), "secret");

  const urls = ["ws://LOCALHOST", "ws://127.1.2.3:1", "ws://[::1]", "wss://a.test", "ws://127.0.0.1.test", "ws://localhost.test"];
  assert.deepEqual((await client(t, urls, { tls }).connection.config.target()).exposed, urls.slice(4));
  assert.deepEqual((await client(t, urls, { tls: {} }).connection.config.target()).exposed, []);
});
