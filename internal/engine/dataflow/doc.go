// Package dataflow keeps the results of one graph until no command needs them, and supplies them as arguments.
// It starts no command; to recompute a result it calls a [Rerunner].
//
// A large result that only other commands need stays on the node that produced it, under a lease;
// otherwise the coordinator would be the bottleneck of every graph. The coordinator leases its own
// large results too, so that they can spill to disk, other nodes fetch each only once, and no argument
// is built before its command runs.
//
//   - The coordinator sees only a token and a size, and renews the lease while the request runs. It
//     sends arguments with holes, and splices that say which part of which lease fills each.
//   - A result, large or small, is released when its last consumer finishes, unless it may be needed to
//     recompute another; see retention.
//   - The holder drops a result that is released, is not renewed in time, or whose coordinator is dead.
//   - The consuming node fetches each part once and fills the holes before it calls the function.
//     Without a link to the holder it dials one, uses a relay, or finally asks the node that sent the command.
//   - The results of a draining node move to the coordinator; see migration.
//
// If a consumer cannot fetch a result, the coordinator first asks the holder itself; see confirmLoss. If the result
// is gone, retrying the consumer elsewhere cannot help, so the coordinator recomputes it, after any of its inputs that
// were already released. Consumers of the same result share one recomputation. The request fails if the function is
// not idempotent or the input is lost more than maxRecomputations times.
package dataflow
