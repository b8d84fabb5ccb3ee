// Package worker runs functions in external programs that connect over the JSON protocol.
//
// # Vocabulary
//
//   - A [Worker] is such a program, as seen through one link (connection). The node's [Pool] holds all workers.
//   - An offer is a worker's registration of a function with a set of locs (labels). A worker adds offers with a HELLO
//     message, and withdraws them with a GOODBYE.
//   - A group is the workers that offer the same function and locs, and each of them is a member of the group. The node
//     registers a group as one function, which balances, queues and retries calls.
//   - An attempt is one try of a call at one worker. The attempt holds a slot, which counts toward the worker's limits.
//   - A key is the hash of a call's routing key. Calls with the same key prefer the same worker. If the function is
//     sharded, only that worker, the key's owner, may run them.
//   - A nested call is a call that a worker makes on behalf of a call that the worker is running.
//   - A suspect is the retry of a call that was running when its worker crashed, and so may have caused the crash.
//
// # Reading order
//
// Start with worker.go and pool.go, which track workers and their offers. pool_register.go adds offers, and
// pool_remove.go removes them. Then follow a call: group.go has the retry loop, queue.go reserves a slot at the worker
// that ranking.go prefers, and call.go sends the call. Streams are in stream.go and input.go, crashes in blame.go and
// isolation.go, and supervised restarts in succession.go and handover.go.
//
// # Concurrency
//
// Calls run on their callers' goroutines. The lock order is Pool.removing, registry, Pool.mu, group, Worker. The
// isolation's lock also precedes a group's.
package worker
