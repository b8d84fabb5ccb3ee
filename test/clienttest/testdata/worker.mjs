// A worker that a node starts with Supervise.
import { Busy, Cluster } from "../../../clients/js/mpreg.mjs";

const locs = ["javascript"];
const sleep = (seconds) => new Promise((resolve) => { setTimeout(resolve, seconds * 1000, seconds); });

new Cluster().offer({
  javascript_pid: { locs, idempotent: true, run: () => process.pid },
  javascript_sum: { locs, idempotent: true, async run(numbers) {
    await sleep(0.001); // so that calls run when the worker is killed
    return numbers.reduce((a, b) => a + b, 0);
  } },
  javascript_count: { locs, *run(n = Infinity) {
    try {
      for (let i = 0; i < n; i++) yield i;
    } finally {
      console.log("closed");
    }
  } },
  javascript_letters: { locs, async *run(text) { yield* text; } },
  javascript_sleep: { locs, maxConcurrent: 1, run: sleep },
  javascript_busy: { locs, run() { throw new Busy("the GPU is taken"); } },
  javascript_size: [{ locs: ["small"], run: () => "small" }, { locs: ["large"], run: () => "large" }],
  javascript_prime: { locs, module: new URL("prime.mjs", import.meta.url) },
  javascript_forever: { locs, module: new URL("prime.mjs", import.meta.url) },
  javascript_length: { locs, run: (text) => text.length },
});
