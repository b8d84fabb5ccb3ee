// Package worker runs functions in external programs that connect over the JSON protocol.
//
// A [Worker] tracks the calls pending on one connection. The node's [Pool] groups workers that
// provide the same function and locs (labels), and registers each group as one function that
// balances, queues and retries calls.
//
// Calls run on their callers' goroutines; the package starts none. The lock order is registry,
// Pool, group, Worker.
package worker
