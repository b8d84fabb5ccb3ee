// Package dataflow keeps the results of one call graph until no command needs them, and supplies them as arguments. It
// runs on the coordinator, the node that schedules the graph. It starts no command itself: to recompute a result, it
// calls a [Rerunner].
//
// # Terms
//
//   - If command b uses the result of command a, then a is an input of b, and b is a consumer of a.
//   - A successor of a command is explicitly ordered after that command, whether or not it uses the result.
//   - A binding is a reference from a consumer's arguments to an input, or to a part of an input.
//   - A fan-out is a command that makes many calls, its elements: one per shard or, in a map, one per item of a list.
//   - A lease is a small reference to a result in a node's result store. That node is the result's holder.
//   - A splice tells the node that runs a command which part of which lease belongs where in the arguments.
//
// # Large results
//
// A large result, above Config.KeepBytes, that only other commands need normally stays on the node that produced it,
// under a lease. Otherwise the coordinator would be the bottleneck of every graph. The coordinator leases its own large
// results too, so that they can spill to disk, other nodes fetch each only once, and no argument is built before its
// command runs.
//
// The coordinator renews its leases while the request runs. It sends a consumer's arguments with splices, and the
// consumer's node fetches the data; see package transfer. A holder drops a result when the lease is released or
// expires, or when the coordinator is dead.
//
// If a consumer cannot fetch a result, the coordinator first asks the holder directly. If the result is gone, retrying
// the consumer elsewhere cannot help, so the coordinator recomputes the result. The consumer fails if the result's
// function is not idempotent, if its command has a successor, or if the result is lost more than maxRecomputations
// times.
//
// # Reading order
//
// Start with record.go and table.go, which store results, and consumer.go, which turns them into arguments. Then read:
//
//   - retention.go for when a result is released;
//   - renewal.go and migration.go for how leases stay alive, even if their holder drains;
//   - loss.go and recompute.go for what happens when a result is lost;
//   - expand.go, list.go and feed.go for fan-outs;
//   - fallback.go for optional commands.
package dataflow
