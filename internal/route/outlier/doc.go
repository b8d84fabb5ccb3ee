// Package outlier finds the providers that do clearly worse than others. It is the only health policy, for nodes and for
// workers alike; docs/internals/load.md explains it.
//
// A [Provider] is one [Function] in one [Process]. Each [Call] is judged against a rival: another provider that could have
// run it. The [Norm] of all such providers keeps an unusual rival from ejecting the others.
// Evidence is kept twice, for the function and for its process, and either can get the provider ejected.
//
// The package starts no goroutines and reads no clock. Timestamps are positive nanoseconds since any epoch. All types are
// safe for concurrent use.
package outlier
