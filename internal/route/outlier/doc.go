// Package outlier finds the providers that do clearly worse than others, and ejects them until they recover. It is the
// only health policy, for nodes and workers alike. docs/internals/load.md explains the policy with a worked example.
//
// No latency or error rate is wrong for every function, so the package judges only by comparison.
//
// # Vocabulary
//
//   - A [Process] is a node or a worker. A [Provider] is one [Function] in one process.
//   - A provider's baseline latency is a duration that most of its recent successes stayed below.
//   - A call's alternative is another provider that could have run the call. The alternative is not called: its history
//     shows how likely a bad outcome would have been there.
//   - The [Norm] is the median behavior of several such providers, the peers.
//   - A call is overdue once it exceeds its slow-call threshold, and bad if it fails or is overdue.
//   - Bad calls add up to evidence. Evidence is kept for the function and for its process, and enough of either ejects
//     the provider. An ejected provider gets an occasional call, a probe, to show whether it has recovered.
//
// Read call.go first, which judges one call, and then record.go, which turns judgments into ejections. provider.go has
// the queries that routing uses.
//
// The package starts no goroutines and reads no clock. Timestamps are positive nanoseconds since any epoch. All types
// are safe for concurrent use.
package outlier
