// Package engine executes requests: it schedules the commands of a call graph, routes each to a node,
// and runs it locally or forwards it. A relayed call is a request with one command, and takes the same path.
//
// A node has one [Engine]. [Engine.Prepare] turns a request into an [Execution], and [Execution.Start]
// sends its outcome to a [Responder]. [InProcess] does both for in-process callers.
//
// # Life of a request
//
//  1. Plan. Prepare finds the dependencies and the optional commands (execution.go, optional.go).
//  2. Schedule. A command becomes a task when its inputs are ready (run.go, graph.go, task.go, command.go,
//     throttle.go). A fan-out is expanded then, and its elements start lazily (fanout.go, shards.go, gather.go).
//  3. Dispatch. The task picks a target, and retries, hedges or waits for a route
//     (dispatch.go, attempt.go, choose.go, key.go, prefer.go, retry.go, hedge.go, wait.go).
//  4. Run. A remote command is sent (flight.go, forward.go), together with the commands that can follow it
//     on the same node (chain.go, chain_serve.go). A local one loads its inputs (inputs.go, fetch.go) and
//     passes the authorizers and interceptors (local.go, authorize.go, invoke.go).
//  5. Store. A large intermediate result stays on its node under a lease, and is recomputed if it
//     is lost (intermediate.go, lease.go, recompute.go).
//
// Throughout, results count against the client's quota (quota.go), and progress goes
// to the observers and the tracer (events.go, timeline.go, trace.go). Errors and running calls are kept for
// operators (failures.go, running.go, activity.go).
//
// # State
//
// An Execution embeds a job, which all its commands share. Each run of a command is a task, and each of its
// dispatches has a callState, and a [Scope] as its function's context. All but the Scope can come from a
// pool: see [Memory] and [Execution.Confined].
//
// # Concurrency
//
// Engine and InProcess are safe for concurrent use. After Start, only Interrupt and Abandon may be called on an
// Execution, from any goroutine, until the Responder's Done. Item and Event may be called concurrently.
//
// An execution has no goroutine of its own. A task is a state machine that one goroutine at a time advances.
// While another node runs its command, it is suspended as a flight, and the response resumes it, usually on
// the read goroutine of that node's link. The goroutine on which a task ends drives the graph's scheduler,
// unless another already does. Three rules follow:
//
//   - Whoever suspends a task or gives up the scheduler must not touch it, or the execution, again. Another
//     goroutine may already have finished and recycled it.
//   - A borrowed goroutine has other work. Before a step that may block, or that calls application code not
//     known to be fast, the task moves to a pooled goroutine; see task.mayBlock. Code that blocks nonetheless
//     hands off the read loop, or loses it to the link's watchdog.
//   - A flight does not watch its context. Whoever cancels a request, a graph or a fan-out calls cancelFlights.
//
// Hedges, fetches, recomputations and lease renewal use goroutines, and the execution waits for all of them.
//
// A command that may have run is retried only if its function is idempotent and no stream item was
// sent. A command that was reported as not executed never starts afterwards.
package engine
