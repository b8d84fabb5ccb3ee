// Package worker runs functions in external programs that are connected over JSON links.
//
// A [Worker] tracks the calls pending on one link. The node's [Pool] groups workers that offer the
// same function and locs, and registers each group as one function that balances, queues and
// retries calls.
//
// Calls run on their callers' goroutines; the package starts none. The lock order is registry,
// Pool, group.
package worker
