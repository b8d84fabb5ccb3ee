// Package admission protects a node from overload.
//
// A [Controller] admits or rejects each request by count and memory, runs it on a pooled goroutine,
// and tracks the work that a drain waits for. A [Quota] keeps one client from starving the others.
// A [Semaphore] limits the concurrent calls of one function. Calls wait for it, or for a worker, in a [Queue].
//
// Far from the limits, a request takes its slot and bytes from its processor's cache, without a node-wide lock.
//
// On every transport, a request's memory is charged to an [Upload] while it arrives, to a [Ticket]
// while it runs, and as unread until its response is written. A [Reservation] delays a call whose
// expected result would exceed the memory limit. Each client has an account per function, whose forecast
// says what to expect.
//
// All types are safe for concurrent use, except that an Upload and a Ticket belong to one goroutine, and a Queue
// is guarded by its owner.
package admission
