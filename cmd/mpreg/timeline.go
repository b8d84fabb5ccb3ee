package main

import (
	"encoding/json"
	"io"
	"os"
	"slices"
	"time"

	"github.com/mpreg/mpreg"
)

// timeline is what happened to the commands of a request, for programs that show traces.
type timeline struct{ ended []mpreg.Event }

// note takes an event of the request.
func (t *timeline) note(e mpreg.Event) {
	if e.Kind != mpreg.CommandStarted { // the end has the start, too
		t.ended = append(t.ended, e)
	}
}

// traceEvent is an entry of the trace event format: a span, or the name of a process.
type traceEvent struct {
	Name     string         `json:"name"`
	Category string         `json:"cat,omitempty"`
	Phase    string         `json:"ph"`
	Start    int64          `json:"ts"` // µs since the first command started
	Duration int64          `json:"dur,omitempty"`
	Process  int            `json:"pid"`
	Thread   int            `json:"tid"`
	Args     map[string]any `json:"args,omitempty"`
}

// write writes the timeline. Each node is a process, with as many threads as commands ran there at a time.
// names has the names of nodes by their ids.
func (t *timeline) write(w io.Writer, names map[string]string) error {
	slices.SortStableFunc(t.ended, byStart)
	events := []traceEvent{}
	var nodes []string
	busy := make(map[string][]time.Time) // by node: when each of its threads is free
	for _, e := range t.ended {
		process := slices.Index(nodes, e.NodeID)
		if process < 0 {
			process, nodes = len(nodes), append(nodes, e.NodeID)
			name := names[e.NodeID]
			switch {
			case e.NodeID == "":
				name = "no node"
			case name == "":
				name = e.NodeID
			}
			events = append(events, traceEvent{Name: "process_name", Phase: "M", Process: process + 1, Args: map[string]any{"name": name}})
		}
		threads := busy[e.NodeID]
		thread := slices.IndexFunc(threads, func(free time.Time) bool { return !free.After(startOf(e)) })
		if thread < 0 {
			thread, threads = len(threads), append(threads, time.Time{})
		}
		threads[thread] = e.Time
		busy[e.NodeID] = threads
		args := map[string]any{"function": e.Function, "bytes": e.Bytes}
		if e.Err != nil {
			args["error"] = e.Err.Error()
		}
		events = append(events, traceEvent{
			Name: e.Command, Category: string(e.Kind), Phase: "X", Start: startOf(e).Sub(startOf(t.ended[0])).Microseconds(),
			Duration: max(e.Duration.Microseconds(), 1), Process: process + 1, Thread: thread + 1, Args: args,
		})
	}
	return json.NewEncoder(w).Encode(map[string]any{"traceEvents": events, "displayTimeUnit": "ms"})
}

// save writes the timeline to a file.
func (t *timeline) save(file string, names map[string]string) error {
	f, err := os.Create(file)
	if err != nil {
		return err
	}
	if err := t.write(f, names); err != nil {
		_ = f.Close()
		return err
	}
	return f.Close()
}
