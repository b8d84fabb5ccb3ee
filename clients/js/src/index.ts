import { Busy, codes, MpregError } from "./errors.js";
import { Command, Keywords, Request } from "./request.js";
import { Cluster } from "./cluster.js";
import type { Token } from "./credentials.js";
import type { CallOptions, ClusterOptions, LeftOut, ProgressEvent } from "./options.js";
import type { Results } from "./request.js";
import type { CallContext, Offer, Worker } from "./worker.js";

export { Busy, Cluster, codes, Command, Keywords, MpregError, Request };
export type { CallContext, CallOptions, ClusterOptions, LeftOut, Offer, ProgressEvent, Results, Token, Worker };
