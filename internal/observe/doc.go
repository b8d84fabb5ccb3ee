// Package observe collects a node's telemetry.
//
// [Observers] delivers events and keeps a log of recent requests, [Counters] holds the node's
// counters, and a [Watchdog] reports functions that keep running after cancellation. All are safe
// for concurrent use. Observers run synchronously, and this package holds no lock while they do.
package observe
