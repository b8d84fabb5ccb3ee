// Package engine executes requests: it schedules the commands of a call graph, routes each to a node,
// and runs it locally or forwards it.
//
// A node has one [Engine]. [Engine.Prepare] turns a request into an [Execution], and [Execution.Run]
// sends its outcome to a [Responder]. [InProcess] does both for in-process callers. [Relay] is a
// fast path that forwards a plain call without an execution.
//
// # Life of a request
//
//  1. Plan. Prepare finds the dependencies and the optional commands (execution.go, optional.go).
//  2. Schedule. A command starts when its inputs are ready (graph.go, throttle.go, command.go, key.go).
//     A fan-out is expanded then, and its elements start lazily (fanout.go, shards.go, gather.go).
//  3. Dispatch. The engine picks a target, and retries, hedges or waits for a route
//     (dispatch.go, choose.go, prefer.go, retry.go, hedge.go, wait.go).
//  4. Run. A remote command is forwarded (forward.go). A local one loads its inputs (inputs.go,
//     fetch.go) and passes the authorizers and interceptors (local.go, authorize.go, invoke.go).
//  5. Store. A large intermediate result stays on its node under a lease, and is recomputed if it
//     is lost (intermediate.go, lease.go, recompute.go).
//
// Throughout, results count against the client's quota (quota.go), and progress goes
// to the observers and the tracer (events.go, timeline.go, trace.go).
//
// # State
//
// An Execution embeds a job, which all its commands share. Each run of a command has a callState, and
// a [Scope] as its function's context. All but the Scope can come from a pool: see [Memory] and
// [Execution.Confined].
//
// # Concurrency
//
// Engine and InProcess are safe for concurrent use. An Execution belongs to the goroutine that calls
// Run; others may call only Interrupt and Abandon. Run starts goroutines for parallel commands, hedges,
// fetches and lease renewal, and waits for all of them. They may call the Responder's Item and Event
// concurrently. An execution that runs on a connection's read goroutine hands off the read loop
// before it blocks.
//
// A command that may have run is retried only if its function is idempotent and no stream item was
// sent. A command that was reported as not executed never starts afterwards.
package engine
