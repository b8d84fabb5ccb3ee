// Package observe collects a node's telemetry.
//
// [Observers] delivers events and keeps a log of recent requests, and [Counters] holds the node's counters.
// [Runs] counts the calls that ran on the node, and [Failures] the errors that its callers got; a [Report] merges
// them. A [Watchdog] reports functions that keep running after cancellation.
//
// All but Report are safe for concurrent use. Observers run synchronously, and this package holds no lock while
// they do.
package observe
