package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"runtime/metrics"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/mpregtest"
)

// A report collects what callers and operators would notice. It is safe for concurrent use.
type report struct {
	hasCache bool // the host keeps the memory nearly full

	mu      sync.Mutex
	pending map[int]*pendingCall // by ID
	failed  int
	stalled int             // calls that started only after a forced garbage collection had ended
	waits   []time.Duration // from sending a call to the start of its function
	items   []time.Duration // from sending a stream to the arrival of its first item
	totals  []time.Duration // from sending a call to its successful end
	signals map[signal]bool
}

type pendingCall struct {
	sent        time.Time
	collections uint64 // the result of forcedCollections at that time
	started     bool
}

// A signal is an error of a call, a warning in a log, or a problem in a node's status.
type signal struct{ measure, subject string }

func newReport(hasCache bool) *report {
	return &report{hasCache: hasCache, pending: make(map[int]*pendingCall), signals: make(map[signal]bool)}
}

// forcedCollections counts the garbage collections that the program has asked for, and that have ended. Fake time stands
// still during a collection, so only this count can show that a call has waited for one.
func forcedCollections() uint64 {
	sample := []metrics.Sample{{Name: "/gc/cycles/forced:gc-cycles"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}

func (r *report) sent(id int) {
	call := &pendingCall{sent: time.Now(), collections: forcedCollections()}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.pending[id] = call
}

// started records the start of a call's function. Only the first function of a call graph counts.
func (r *report) started(id int) {
	collections := forcedCollections()
	r.mu.Lock()
	defer r.mu.Unlock()
	call := r.pending[id]
	if call == nil || call.started {
		return
	}
	call.started = true
	wait := time.Since(call.sent)
	r.waits = append(r.waits, wait)
	// If fake time has passed, the call has waited for something else, and any collection has ended meanwhile.
	if wait == 0 && collections > call.collections {
		r.stalled++
	}
}

func (r *report) firstItem(id int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.items = append(r.items, time.Since(r.pending[id].sent))
}

func (r *report) failedCalls() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.failed
}

func (r *report) ended(id int, err error) {
	if err != nil {
		r.notice("error", errorName(err))
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if err != nil {
		r.failed++
	} else {
		r.totals = append(r.totals, time.Since(r.pending[id].sent))
	}
	delete(r.pending, id)
}

// errorName gives only the code of mpreg's errors, because their wording may change.
func errorName(err error) string {
	if e, ok := errors.AsType[*mpreg.Error](err); ok {
		return e.Code.String()
	}
	return err.Error()
}

func (r *report) notice(measure, subject string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.signals[signal{measure, strings.Join(strings.Fields(subject), "_")}] = true
}

// watchInterval is how often the nodes are asked for their problems.
const watchInterval = 15 * time.Second

// watch records the problems of the nodes until ctx is done.
func (r *report) watch(ctx context.Context, cluster *mpregtest.Cluster) {
	ticker := time.NewTicker(watchInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		for _, node := range cluster.Nodes() {
			for _, symptom := range node.Server().Status().Symptoms {
				if !r.hasCache || !isAboutHeap(symptom) {
					r.notice("problem", symptom.Kind+"/"+symptom.Subject)
				}
			}
		}
	}
}

// isAboutHeap reports whether a symptom only says that the process has little memory left. Beside a large cache that is
// true, and whether a node notices depends on when the garbage was last collected.
func isAboutHeap(s mpreg.Symptom) bool {
	return s.Kind == "limit" && slices.Contains([]string{"heap", "memory", "process_memory"}, s.Subject)
}

// outcomes returns a line for each outcome. pair names the workload and the host.
func (r *report) outcomes(pair string) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	numbers := map[string]int{
		"failed-calls":    r.failed,
		"stalled-calls":   r.stalled,
		"start-median-ms": percentile(r.waits, 50),
		"start-max-ms":    percentile(r.waits, 100),
		"item-median-ms":  percentile(r.items, 50),
		"item-max-ms":     percentile(r.items, 100),
		"end-median-ms":   percentile(r.totals, 50),
		"end-max-ms":      percentile(r.totals, 100),
	}
	var lines strings.Builder
	for _, measure := range slices.Sorted(maps.Keys(numbers)) {
		fmt.Fprintf(&lines, "%s measure=%s\t%d\n", pair, measure, numbers[measure])
	}
	for s := range r.signals {
		fmt.Fprintf(&lines, "%s measure=%s subject=%s\tpresent\n", pair, s.measure, s.subject)
	}
	return lines.String()
}

// percentile returns a percentile of durations in milliseconds, or 0 if there are none.
func percentile(durations []time.Duration, percent int) int {
	if len(durations) == 0 {
		return 0
	}
	sorted := slices.Sorted(slices.Values(durations))
	return int(sorted[(len(sorted)-1)*percent/100].Milliseconds())
}

// A warningRecorder is a log handler that adds the messages of warnings and errors to a report.
type warningRecorder struct{ report *report }

func (w warningRecorder) Enabled(_ context.Context, level slog.Level) bool {
	return level >= slog.LevelWarn
}
func (w warningRecorder) WithAttrs([]slog.Attr) slog.Handler { return w }
func (w warningRecorder) WithGroup(string) slog.Handler      { return w }

func (w warningRecorder) Handle(_ context.Context, record slog.Record) error {
	w.report.notice("warning", record.Message)
	return nil
}
