// A worker whose functions, one of each kind, return their shard.
import { Cluster } from "../../../clients/js/mpreg.mjs";

const locs = ["shard=0", "shard=1", "shard=2"];
const pause = () => new Promise((resolve) => { setTimeout(resolve, 1); }); // lets the calls for the other shards start

new Cluster().offer({
  plain: { locs, run() { return [this.shard]; } },
  coroutine: { locs, async run() {
    await pause();
    return [this.shard];
  } },
  generator: { locs, *run() { yield this.shard; } },
  async_generator: { locs, async *run() {
    await pause();
    yield this.shard;
  } },
  threaded: { locs, module: new URL("threaded.mjs", import.meta.url) },
});
