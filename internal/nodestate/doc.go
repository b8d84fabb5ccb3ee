// Package nodestate holds what all components of a node share: its identity, settings, telemetry
// and lifecycle [Phase].
//
// The owner of a [State] configures it and advances its phase, one step at a time. All other
// methods are safe for concurrent use. Entering a phase publishes the fields that were written
// before it.
package nodestate
