// Calls each function of a JSON object with its argument until the input ends, and prints a line for each call.
import { setTimeout } from "node:timers/promises";

import { Cluster } from "../../../clients/js/mpreg.mjs";

const cluster = new Cluster().with({ timeout: 10_000 });
process.stdin.resume();

async function repeat([name, argument]) {
  while (!process.stdin.readableEnded) {
    console.log(await cluster.call(name, argument).then(() => name, (error) => `${name} ${JSON.stringify(String(error))}`));
    await setTimeout(50);
  }
}

await Promise.all(Object.entries(JSON.parse(process.argv[2])).map(repeat));
cluster.close();
