// Package admission protects a node from overload. It has three mechanisms, which are best read in this order.
//
// # Admitting requests
//
// A [Controller] admits or rejects each request at once, by count and by memory. An admitted request holds a slot,
// which is one unit of MaxInFlight, and is represented by a [Ticket]. A [Quota] tracks one client, to keep that client
// from starving the others. The controller also runs requests on pooled goroutines, and tracks the work that a drain
// waits for.
//
// On every transport, a request's memory is charged to an [Upload] while the request arrives, to a Ticket while it
// runs, and as unread until its response is written. Far from the limits, a request takes its slot and bytes from the
// cache of its stripe, without a node-wide lock. There is about one stripe per processor.
//
// Read controller.go first, then memory.go, quota.go and cache.go. hardlimit.go and hardlimit_running.go add
// the rule for a process with a hard memory limit.
//
// # Queueing for a function
//
// A [Semaphore] limits the concurrent calls of one function. Here a slot is the right to run one such call. Calls wait
// for the slots of a semaphore, or of workers, in a [Queue], which takes deadlines and fairness into account.
//
// Read semaphore.go, then queue.go and callers.go.
//
// # Budgeting results
//
// A call that is expected to return a large result needs a [Reservation], and waits while the budget for results is
// used up. An account holds the reservations of one client for one function, and its forecast predicts their size.
//
// Read results.go, then account.go, forecast.go and graphs.go.
//
// # Concurrency
//
// All types are safe for concurrent use, except that an Upload and a Ticket belong to one goroutine, and a Queue
// is guarded by its owner.
package admission
