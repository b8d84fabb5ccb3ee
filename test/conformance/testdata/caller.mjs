// Sends the test's requests with the JavaScript client.
import { codes, Keywords, MpregError } from "../../../clients/js/mpreg.mjs";
import * as suite from "./suite.mjs";

const canceled = { error: { code: codes.canceled, message: "canceled", details: { executed: "maybe" } } };
const fromJSON = { bytes: (text) => Buffer.from(text, "base64"), float32: (list) => Float32Array.from(list) };
const failure = (e) => ({ code: e.code, message: e.message, details: { ...e.details, executed: e.executed } });

function argumentsOf({ args = [], kwargs }, binary) {
  if (binary) args[0] = fromJSON[binary](args[0]);
  return kwargs ? [...args, new Keywords(kwargs)] : args;
}

function plainResponse(name, value) {
  if (value instanceof Uint8Array) return { r: { [name]: Buffer.from(value).toString("base64") }, binary: "bytes" };
  if (value instanceof Float32Array) return { r: { [name]: [...value] }, binary: "float32" };
  return { r: { [name]: value } };
}

function add(request, command, added) {
  const args = argumentsOf(command);
  const locs = new Map();
  for (const [pointer, [name, ...path]] of Object.entries(command.refs ?? {})) {
    const from = added.get(name);
    const item = command.item_paths?.[pointer] ?? [];
    const maps = command.for_each?.includes(pointer);
    const ref = maps ? from.field(...path).each().field(...item) : from.field(...path, ...item);
    if (pointer.startsWith("/at/")) locs.set(pointer.replace("/at/", ""), ref);
    else args[pointer.replace("/args/", "")] = ref;
  }
  const c = request.add(command.fun, ...args);
  for (const [key, ref] of locs) c.atResult(key, ref);
  if (command.after) c.after(...command.after.map((name) => added.get(name)));
  if (command.at_each) c.atEach(...command.at_each);
  if (command.require_shards) c.requireShards(command.require_shards);
  if (command.key) c.key(command.key);
  if (command.optional) c.optional({ timeout: command.optional.after_ms || undefined, fallback: command.optional.fallback });
  return c;
}

// The SDK chooses the names of commands, so the response is translated back.
async function runGraph(cluster, commands) {
  const request = cluster.request();
  const added = new Map();
  for (const command of commands) added.set(command.name, add(request, command, added));
  const names = new Map([...added].map(([name, c]) => [c.name, name]));
  const results = await request.run().catch((error) => {
    if (error.details?.command) error.details.command = error.details.command.replace(/^[^[]*/, (name) => names.get(name));
    throw error;
  });
  const response = { r: {} };
  for (const [name, c] of added) {
    response.r[name] = results(c);
    if (results.shards(c).length > 0) (response.shards ??= {})[name] = results.shards(c);
  }
  for (const { name, loc, error } of results.leftOut) {
    (response.left_out ??= []).push({ name: names.get(name), loc, error: failure(error) });
  }
  return response;
}

async function* inputOf(id) {
  try {
    for (;;) {
      const next = await suite.ask(id, "next", null);
      if ("error" in next) throw new Error(next.error);
      if (!("item" in next)) return;
      yield next.item;
    }
  } finally {
    suite.ask(id, "closed", null);
  }
}

async function perform(cluster, { id, commands, plain, stream, binary, input, read_timeout_ms }) {
  const [command] = commands;
  if (input) command.args = [...(command.args ?? []), inputOf(id)];
  if (read_timeout_ms) {
    const signal = AbortSignal.timeout(read_timeout_ms);
    const items = cluster.with({ signal }).stream(command.fun, ...argumentsOf(command));
    const readAll = async () => { while (!(await items.next()).done); };
    return readAll().catch(readAll).then(() => ({}), () => canceled);
  }
  if (stream) {
    for await (const item of cluster.stream(command.fun, ...argumentsOf(command))) {
      if (!(await suite.ask(id, "item", item))) return canceled;
    }
    return {};
  }
  if (plain) return plainResponse(command.name, await cluster.call(command.fun, ...argumentsOf(command, binary)));
  return runGraph(cluster, commands);
}

const clusters = new Map();
const running = new Map();

suite.run({
  connect({ client, renew, ...options }) {
    if (renew) options.token = () => suite.ask(client, "token", null);
    clusters.set(client, suite.connect(options));
  },

  close: ({ client }) => clusters.get(client).close(),

  async send({ client, request }) {
    const abort = new AbortController();
    running.set(request.id, abort);
    const { timeout_ms, headers, idempotent, hedge_ms } = request;
    const settings = { signal: abort.signal, timeout: timeout_ms || undefined, headers: headers ?? undefined, idempotent, hedge: hedge_ms || undefined };
    if (request.key) settings.key = request.key;
    try {
      return await perform(clusters.get(client).with(settings), request);
    } catch (error) {
      if (error instanceof MpregError) return { error: failure(error) };
      if (error === abort.signal.reason) return canceled;
      throw error;
    } finally {
      running.delete(request.id);
    }
  },

  cancel: ({ request }) => running.get(request)?.abort(),
});
