// A worker that passes the result of one function to another, as a JavaScript value.
import { Cluster } from "../../../clients/js/mpreg.mjs";
import * as cbor from "../../../clients/js/node_modules/cborg/cborg.js";

const plain = new Cluster();
const withCbor = new Cluster(process.env.MPREG_URL, { cbor });

plain.offer({
  async through_javascript(from, to, binary) {
    const cluster = binary ? withCbor : plain;
    return cluster.call(to, await cluster.call(from));
  },
});
