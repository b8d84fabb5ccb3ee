// Package admission protects a node from overload.
//
// A [Controller] admits or rejects each request by count and memory, runs it on a pooled goroutine,
// and tracks the work that a drain waits for. A [Quota] keeps one client from starving the others.
// A [Semaphore] limits the concurrent calls of one function.
//
// All three are safe for concurrent use. A [Ticket] belongs to the goroutine that runs its request.
package admission
