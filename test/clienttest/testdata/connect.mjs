// Calls a node with the settings of the environment.
import { Cluster } from "../../../clients/js/mpreg.mjs";

const cluster = new Cluster();
console.log(await cluster.call("echo", "connected").catch((error) => error.message));
cluster.close();
