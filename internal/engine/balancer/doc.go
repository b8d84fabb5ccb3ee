// Package balancer decides where commands run, and learns from how they end. It is the only part of the engine that
// chooses from the routing table, counts calls in flight or writes a target's health. Package route compares targets by
// load and health. This package adds the rules that depend on the request or the cluster.
//
// # Vocabulary
//
//   - A target is one function on one node. It is usable unless it is so unhealthy that it is only a last resort.
//   - A [Query] describes the target that a command needs.
//   - A choice is the result of a lookup. A [Pick] is a choice that counts as a call in flight until it is ended.
//   - An alternative is another target that could have run the call. It is not called; the call's outcome is compared
//     with its history.
//   - A target's rank is its number of locs beyond those that the call names. Routing uses the targets with the fewest.
//     A matching target with more is a standby.
//   - A movable call asks a busy target to reject it rather than queue it for long, so that the coordinator can try
//     another.
//   - A catalog is the list of functions that a node provides.
//
// # Reading order
//
// Start with query.go, picker.go and pick.go. Then prefer.go, overflow.go, conflicts.go, owner.go and follower.go each
// add a routing rule. wait.go covers missing providers, shards.go expands fan-outs, and explain.go describes routing without running
// anything. docs/internals/load.md explains the health policy.
package balancer
