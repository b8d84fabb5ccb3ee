// Uses all that the client has, and prints what it gets.
import { Cluster, Keywords, MpregError } from "../../../clients/js/mpreg.mjs";

const urls = process.argv.slice(2);
const show = (name, value) => console.log(name, JSON.stringify(value));

const worker = new Cluster(urls, { token: "worker" });
const offered = worker.offer({
  joined: { locs: ["script"], idempotent: true, run: (...parts) => {
    const { sep } = typeof parts.at(-1) === "object" ? parts.pop() : { sep: "+" };
    return parts.join(sep);
  } },
  through: { locs: ["script"], async run(n) { return [this.caller.name, await this.cluster.call("add", n, 1)]; } },
  broken: { locs: ["script"], run() { throw new MpregError(2001, "out of paper", { tray: 2 }); } },
});
const cluster = new Cluster(urls, { token: "ann" });
show("call", await cluster.call("add", 1, 2));
show("keywords", await cluster.call("grow", 100, new Keywords({ rate: 0.5, years: 2 })));
let last;
for await (const item of cluster.stream("count", 200)) last = item;
show("stream", last);
show("loc", await cluster.with({ at: "b", timeout: 20_000 }).call("where"));
const request = cluster.request();
const three = request.add("add", 1, 2);
const both = request.add("echos", three, { "x/y": [three] });
const part = request.add("echo", both.field(1, "x/y", 0));
request.returns(three);
const result = await request.run();
show("request", [result(three), result(part)]);
const patient = cluster.with({ wait: true, timeout: 20_000 });
show("worker", await patient.call("joined", 1, 2, new Keywords({ sep: "-" })));
show("caller", await cluster.call("through", 4));
const events = [];
await cluster.with({ onEvent: (e) => events.push(e.what) }).call("add", 1, 2);
show("events", events);
for (const fun of ["broken", "add", "nope"]) {
  await cluster.call(fun).catch((e) => show(fun, [e.code, e.executed, e.details.tray ?? null]));
}
await cluster.with({ signal: AbortSignal.timeout(100) }).call("forever").catch(async () => show("canceled", await cluster.call("canceled")));
const large = "x".repeat(3 << 20);
show("large", await cluster.call("echo", large) === large);
show("restart", await cluster.call("restart"));
show("after", [await patient.call("add", 0, 0), await patient.call("add", 1, 1), await patient.call("add", 2, 2)]);
offered.stop();
worker.close();
cluster.close();
