// A caller or a worker for load_test.go. A caller stops when its input ends, and a worker on SIGTERM.
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";

import { Cluster, MpregError } from "../../../clients/js/mpreg.mjs";

const [mode, urls] = process.argv.slice(2);
const cluster = new Cluster(urls);
let calls = 0;
let stopping = false;

async function onWorker(id) {
  console.log(id, "ran");
  await sleep(5); // keeps calls in flight
  return id;
}

async function repeat(fun) {
  while (!stopping) {
    const id = `${fun}-${++calls}`;
    try {
      assert.equal(await cluster.with({ wait: true }).call(fun, id), id);
      console.log(id, "ok");
    } catch (error) {
      if (!(error instanceof MpregError)) throw error;
      console.error(id, error.message);
      console.log(`${id} ${error.code} ${error.executed}`);
    }
  }
}

if (mode === "worker") {
  cluster.offer({ on_worker: onWorker });
} else {
  process.stdin.on("end", () => { stopping = true; }).resume();
  await Promise.all(Array(4).fill(["on_node", "on_worker"]).flat().map(repeat));
  await cluster.close();
}
