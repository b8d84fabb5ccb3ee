// Package engine executes requests. A relayed call is a request with one command, and takes the same path.
//
// A node has one [Engine]. [Engine.Prepare] turns a request into an [Execution], and [Execution.Start]
// sends its outcome to a [Responder]. [InProcess] does both for in-process callers.
//
// This package only assembles a request from the packages below it, and responds. docs/ARCHITECTURE.md shows how
// they fit together.
//
// Engine and InProcess are safe for concurrent use. After Start, only Interrupt and Abandon may be called on an
// Execution, from any goroutine, until the Responder's Done.
//
// An execution has no goroutine of its own; see package dispatch. Hedges, fetches, recomputations and lease renewal
// use goroutines, and the execution waits for all of them. Everything but a function's context can come from a pool:
// see [Memory] and [Execution.Reuse].
package engine
