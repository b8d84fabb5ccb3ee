package main

import (
	"context"
	"time"

	"github.com/mpreg/mpreg"
)

// A workload is a series of equal calls.
type workload struct {
	send           func(ctx context.Context, c caller, t task) error // makes one call
	calls, clients int
	every          time.Duration // the time from one call to the next; 0 sends all at once
	timeout        time.Duration // 0 means defaultTimeout

	// pace replaces calls and every in a scenario with an incident. It is the time from one call to the next. A workload
	// that has only a pace is not listed without an incident.
	pace time.Duration
	only []string // the incidents to list it with, if it takes too long for all

	entry    entry
	options  []mpreg.CallOption
	function []mpreg.FuncOption

	task   task          // what the function does
	upload int           // the bytes of an argument, or of an item of an input stream
	pause  time.Duration // the caller's wait after each item of a stream

	// replicas has an entry for each node with the functions: how long it takes for a call, besides the task's delay.
	// Without any, one node has the functions, and takes no time.
	replicas []time.Duration
}

const defaultTimeout = 30 * time.Second

// An entry is how callers reach the cluster.
type entry int

const (
	oneURL       entry = iota // that of node 0, without discovery
	withFailover              // also the URL of the spare node, with discovery
	inProcess                 // Server.Client of node 0
)
