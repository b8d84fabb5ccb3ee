// A worker whose functions call each other forever.
import { Cluster } from "../../../clients/js/mpreg.mjs";

new Cluster().offer({
  ping() { return this.cluster.call("pong"); },
  pong() { return this.cluster.call("ping"); },
});
