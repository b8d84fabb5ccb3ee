// A worker whose function takes some time, so that a restart finds calls running. It may not be retried.
import { setTimeout } from "node:timers/promises";

import { Cluster } from "../../../clients/js/mpreg.mjs";

await new Cluster().offer({ "orders.Label": { run: (order) => setTimeout(20, `label ${order}`) } }).ready;
