// Prints what the JavaScript SDK makes of the inputs of test/compare/values. The variable SDK is the path of the SDK.
//
//   values.mjs worker URL   provides the functions that describe an argument
//   values.mjs caller URL   asks the node's functions for each input, and sends some of them back
import { pathToFileURL } from "node:url";
import * as cbor from "../../../clients/js/node_modules/cborg/cborg.js";

const { Cluster } = await import(pathToFileURL(process.env.SDK));
const [role, url] = process.argv.slice(2);
const cluster = new Cluster(url, { cbor });

function show(value) {
  if (value instanceof Date) return `Date(${value.toJSON()})`;
  if (value instanceof Map) return `Map${show([...value])}`;
  if (ArrayBuffer.isView(value)) return `${value.constructor.name}(${value.join(" ")})`;
  if (Array.isArray(value)) return `[${value.map(show).join(" ")}]`;
  if (typeof value === "string") return JSON.stringify(value);
  if (typeof value === "bigint") return `${value}n`;
  if (value === null || typeof value !== "object") return Object.is(value, -0) ? "-0" : String(value);
  return `{${Object.entries(value).map(([key, member]) => `${show(key)}:${show(member)}`).join(" ")}}`;
}

// describe returns a text for each half of a pair, or one for any other value.
function describe(value) {
  return value?.Slot === undefined ? [show(value)] : [show(value.A), show(value.B)];
}

function work() {
  process.stdin.on("end", () => process.exit()).resume(); // so that it cannot outlive a test that has timed out
  const options = { locs: ["javascript"], codec: "cbor" };
  const seeMember = (id, members) => ({ javascript: describe(members.X) });
  cluster.offer({
    see: { ...options, run: (id, value) => ({ javascript: describe(value) }) },
    see_keyword: { ...options, run: seeMember },
    see_member: { ...options, run: seeMember },
  });
}

const routes = {
  result: (client, id) => client.call("make", id),
  async item(client, id) {
    const items = [];
    for await (const item of client.stream("make_stream", id)) items.push(item);
    return items[1];
  },
  collected: async (client, id) => (await client.call("make_stream", id))[1],
};

async function receive(codec, route, id, subjects) {
  const failure = (error) => subjects.map(() => `error: code ${error.code}`);
  const texts = await routes[route](cluster.with({ codec }), id).then(describe, failure);
  for (const [i, subject] of subjects.entries()) {
    console.log(`${subject} route=${route} codec=${codec} path=direct receiver=javascript\t${texts[i]}`);
  }
}

// sendBack sends a value as the SDK has decoded it from CBOR, which gives it the SDK's own types for bytes, times and so on.
async function sendBack(codec, id, subject) {
  const send = (value) => cluster.with({ codec, at: "go" }).call("see", id, value);
  const failure = () => ({ typed: ["error"], any: ["error"] });
  const seen = await routes.result(cluster.with({ codec: "cbor" }), id).then(send).catch(failure);
  for (const [receiver, [text]] of Object.entries(seen)) {
    console.log(`${subject} route=sent-back codec=${codec} path=direct receiver=${receiver}\t${text}`);
  }
}

async function call() {
  for (const [id, subjects] of Object.entries(await cluster.call("subjects"))) {
    await Promise.all(["cbor", "json"].flatMap((codec) => Object.keys(routes).map((route) => receive(codec, route, id, subjects))));
    if (subjects.length === 1) {
      await sendBack("cbor", id, ...subjects);
      await sendBack("json", id, ...subjects);
    }
  }
  await cluster.close();
}

await (role === "worker" ? work() : call());
