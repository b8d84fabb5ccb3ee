package main

import (
	"context"
	"fmt"
	"log/slog"
	"runtime/metrics"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// A phase is the part of a scenario to which an outcome belongs.
type phase string

const (
	noPhase phase = ""       // the whole scenario
	during  phase = "during" // calls that were sent until the end of the incident, or the state at that time
	after   phase = "after"  // calls that were sent later
	atEnd   phase = "end"    // the state at the end of the scenario
	excess  phase = "excess" // the calls that cause an overload
)

// A signal names an outcome within its scenario.
type signal struct {
	phase            phase
	measure, subject string
}

// present is the outcome of a signal that has no value, such as a warning.
const present = "present"

// A report collects what callers and operators would notice. It is safe for concurrent use.
type report struct {
	ids atomic.Int64

	mu      sync.Mutex
	records map[int]*callRecord // by ID
	counts  map[signal]int
	notices map[signal]string
}

// A callRecord is the course of one call. Its durations count from the time of sending, and are negative until they are known.
type callRecord struct {
	phase       phase
	sent        time.Time
	collections uint64 // the result of forcedCollections at that time

	start, firstItem, end time.Duration
	executions            int
	stalled               bool // it started only after a forced garbage collection had ended
	failed                bool
}

func newReport() *report {
	return &report{records: make(map[int]*callRecord), counts: make(map[signal]int), notices: make(map[signal]string)}
}

// forcedCollections counts the garbage collections that the program has asked for, and that have ended. Fake time stands
// still during a collection, so only this count can show that a call has waited for one.
func forcedCollections() uint64 {
	sample := []metrics.Sample{{Name: "/gc/cycles/forced:gc-cycles"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}

func (r *report) nextID() int { return int(r.ids.Add(1) - 1) }

// peekID returns the ID that the next call will get.
func (r *report) peekID() int { return int(r.ids.Load()) }

func (r *report) sent(id int, p phase) {
	call := &callRecord{phase: p, sent: time.Now(), collections: forcedCollections(), start: -1, firstItem: -1, end: -1}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.records[id] = call
}

// started records the start of a call's function. A retry, and each function of a call graph, is one more execution.
func (r *report) started(id int) {
	collections := forcedCollections()
	r.mu.Lock()
	defer r.mu.Unlock()
	call := r.records[id]
	call.executions++
	if call.start >= 0 || call.end >= 0 {
		return
	}
	call.start = time.Since(call.sent)
	// If fake time has passed, the call has waited for something else, and any collection has ended meanwhile.
	call.stalled = call.start == 0 && collections > call.collections
}

func (r *report) firstItem(id int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	call := r.records[id]
	call.firstItem = time.Since(call.sent)
}

func (r *report) ended(id int, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	call := r.records[id]
	call.end, call.failed = time.Since(call.sent), err != nil
	if err != nil {
		r.counts[signal{call.phase, "error", describeFailure(err)}]++
	}
}

func (r *report) calls() (served, failed int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, call := range r.records {
		if call.failed {
			failed++
		}
	}
	return len(r.records) - failed, failed
}

// count adds n to an outcome that is a number.
func (r *report) count(s signal, n int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.counts[s] += n
}

// notice sets an outcome that is text.
func (r *report) notice(s signal, outcome string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.notices[s] = outcome
}

// outcomes returns a line for each outcome, sorted. scenario has the dimensions that all of them share.
func (r *report) outcomes(scenario string) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	var lines []string
	add := func(s signal, outcome any) { lines = append(lines, fmt.Sprintf("%s %s\t%v\n", scenario, s, outcome)) }
	phases := make(map[phase][]*callRecord)
	for _, call := range r.records {
		phases[call.phase] = append(phases[call.phase], call)
	}
	for p, calls := range phases {
		for measure, n := range summarize(calls) {
			add(signal{phase: p, measure: measure}, n)
		}
	}
	for s, n := range r.counts {
		add(s, n)
	}
	for s, text := range r.notices {
		add(s, text)
	}
	slices.Sort(lines)
	return strings.Join(lines, "")
}

func (s signal) String() string {
	text := "measure=" + s.measure
	if s.phase != noPhase {
		text = "phase=" + string(s.phase) + " " + text
	}
	if s.subject != "" {
		text += " subject=" + strings.Join(strings.Fields(s.subject), "_")
	}
	return text
}

// summarize returns the figures of some calls, by measure.
func summarize(calls []*callRecord) map[string]int {
	figures := map[string]int{"failed-calls": 0, "stalled-calls": 0}
	times := map[string][]time.Duration{"start": nil, "item": nil, "end": nil, "failure": nil}
	for _, call := range calls {
		figures["executions"] += call.executions
		if call.stalled {
			figures["stalled-calls"]++
		}
		if call.start >= 0 {
			times["start"] = append(times["start"], call.start)
		}
		if call.firstItem >= 0 {
			times["item"] = append(times["item"], call.firstItem)
		}
		if call.failed {
			figures["failed-calls"]++
			times["failure"] = append(times["failure"], call.end)
		} else {
			times["end"] = append(times["end"], call.end)
		}
	}
	for event, durations := range times {
		if len(durations) == 0 {
			continue
		}
		var sum time.Duration
		for _, d := range durations {
			sum += d
		}
		figures[event+"-mean-ms"] = int(sum.Milliseconds()) / len(durations)
		figures[event+"-max-ms"] = int(slices.Max(durations).Milliseconds())
	}
	return figures
}

// A warningRecorder is a log handler that adds the messages of warnings and errors to a report.
type warningRecorder struct {
	report *report
	silent *atomic.Bool
}

func (w warningRecorder) Enabled(_ context.Context, level slog.Level) bool {
	return level >= slog.LevelWarn && !w.silent.Load()
}
func (w warningRecorder) WithAttrs([]slog.Attr) slog.Handler { return w }
func (w warningRecorder) WithGroup(string) slog.Handler      { return w }

func (w warningRecorder) Handle(_ context.Context, record slog.Record) error {
	w.report.count(signal{measure: "warning", subject: record.Message}, 1)
	return nil
}
