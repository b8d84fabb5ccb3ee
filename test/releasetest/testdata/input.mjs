// Passes a generator to a function, and then the same items as a list.
import { Cluster } from "../../../clients/js/mpreg.mjs";

async function sum(numbers) {
  let total = 0;
  for await (const n of numbers) total += n;
  return total;
}

const cluster = new Cluster(process.argv[2]);
await cluster.offer({ sum: { run: sum, input: { position: 0 } } }).ready;
const numbers = (function* () { yield* [1, 2, 3]; })();
console.log(await cluster.call("sum", numbers).catch((error) => `${error.code} ${error.executed} ${error.message}`));
console.log(await cluster.call("sum", [...numbers]));
cluster.close();
