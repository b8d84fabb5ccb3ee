package waterfall

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"io"
	"os"
	"slices"
	"time"

	"github.com/mpreg/mpreg"
)

// Timeline is what happened to the commands of a request, for programs that show traces.
type Timeline struct{ ended []*span }

// span is what a trace needs of a command or element that has ended.
type span struct {
	command, function, node string
	kind                    mpreg.EventKind
	start                   time.Time
	duration                time.Duration
	bytes                   int
	failure                 string
}

// Note takes an event of the request.
func (t *Timeline) Note(e mpreg.Event) {
	if e.Kind == mpreg.CommandStarted { // the end has the start, too
		return
	}
	s := &span{command: e.Command, function: e.Function, node: e.NodeID, kind: e.Kind, start: startOf(e), duration: e.Duration, bytes: e.Bytes}
	if e.Err != nil {
		s.failure = e.Err.Error()
	}
	t.ended = append(t.ended, s)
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

// write writes the timeline, one event at a time because a fan-out can have many. Each node is a process,
// with as many threads as commands ran there at a time. names has the names of nodes by their ids.
func (t *Timeline) write(w io.Writer, names map[string]string) error {
	slices.SortStableFunc(t.ended, func(a, b *span) int { return a.start.Compare(b.start) })
	out := bufio.NewWriter(w) // Flush reports any earlier write error
	_, _ = out.WriteString(`{"displayTimeUnit":"ms","traceEvents":[`)
	events, separator := json.NewEncoder(out), ""
	emit := func(e *traceEvent) {
		_, _ = out.WriteString(separator)
		_, separator = events.Encode(e), "," // strings and integers always encode
	}
	processes := make(map[string]int)
	busy := make(map[string][]time.Time) // by node: when each of its threads is free
	for _, s := range t.ended {
		if processes[s.node] == 0 {
			processes[s.node] = len(processes) + 1
			name := cmp.Or(names[s.node], s.node, "no node")
			emit(&traceEvent{Name: "process_name", Phase: "M", Process: processes[s.node], Args: map[string]any{"name": name}})
		}
		threads := busy[s.node]
		thread := slices.IndexFunc(threads, func(free time.Time) bool { return !free.After(s.start) })
		if thread < 0 {
			thread, threads = len(threads), append(threads, time.Time{})
		}
		threads[thread] = s.start.Add(s.duration)
		busy[s.node] = threads
		args := map[string]any{"function": s.function, "bytes": s.bytes}
		if s.failure != "" {
			args["error"] = s.failure
		}
		emit(&traceEvent{
			Name: s.command, Category: string(s.kind), Phase: "X", Start: s.start.Sub(t.ended[0].start).Microseconds(),
			Duration: max(s.duration.Microseconds(), 1), Process: processes[s.node], Thread: thread + 1, Args: args,
		})
	}
	_, _ = out.WriteString("]}\n")
	return out.Flush()
}

// Save writes the timeline to a file.
func (t *Timeline) Save(file string, names map[string]string) error {
	f, err := os.Create(file)
	if err != nil {
		return err
	}
	return errors.Join(t.write(f, names), f.Close())
}
