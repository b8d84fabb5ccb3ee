// Package engine executes requests. A relayed call is a request with one command, and takes the same path.
//
// A node has one [Engine]. [Engine.Prepare] turns a request into an [Execution], and [Execution.Start]
// sends its outcome to a [Responder]. [InProcess] does both for in-process callers.
//
// This package only assembles a request from the packages below it, and responds. docs/ARCHITECTURE.md shows how
// they fit together.
//
// A request is either a single command, which runs as one dispatch task, or a graph, which needs a scheduler. A chain
// is a linear part of a graph that its coordinator has sent to this node as one request. A transport is the code that
// receives a request and writes its response. A carrier is the goroutine that currently advances a request. It may be
// the read goroutine of a connection, and must then hand off the read loop before it blocks.
//
// Read engine.go first, and then follow a request through prepare.go, execution.go and response.go. memory.go has the
// rules for reusing memory, and inprocess.go is the entry for requests without a connection.
//
// Engine and InProcess are safe for concurrent use. After Start, only Interrupt and Abandon may be called on an
// Execution, from any goroutine, until the Responder's Done.
//
// An execution has no goroutine of its own; see package dispatch. Hedges, fetches, recomputations and lease renewal use
// goroutines, and the execution waits for all of them. Everything but a context that application code has seen can come
// from a pool: see [Memory] and [Execution.Reuse].
package engine
