package chaos_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
)

// tally counts what happened in one scenario or in all.
type tally struct {
	scenarios, calls, commands int
	ok                         int
	codes                      map[string]int // failed calls, by their code and whether they were executed
	faults                     map[string]int
	repeated                   int            // executions of idempotent functions beyond the first
	wrong                      map[string]int // by kind
	paths                      map[string]int // how often HTTP routes and workers were used
	kept                       map[string]int // retained objects that were verified, by hook
}

// sum adds another tally to this one.
func (t *tally) sum(o tally) {
	t.scenarios += o.scenarios
	t.calls += o.calls
	t.commands += o.commands
	t.ok += o.ok
	t.repeated += o.repeated
	addAll(&t.wrong, o.wrong)
	addAll(&t.codes, o.codes)
	addAll(&t.faults, o.faults)
	addAll(&t.paths, o.paths)
	addAll(&t.kept, o.kept)
}

func addAll(to *map[string]int, counts map[string]int) {
	if *to == nil {
		*to = make(map[string]int)
	}
	for key, n := range counts {
		(*to)[key] += n
	}
}

// ended counts a call that has ended.
func (t *tally) ended(c *call) {
	t.calls++
	if c.route != "" {
		addAll(&t.paths, map[string]int{"HTTP " + c.route: 1})
	}
	if c.err == nil {
		t.ok++
		return
	}
	addAll(&t.codes, map[string]int{c.err.Code.String() + "/" + c.err.Executed.String(): 1})
}

// verified counts a keeper's report, and fails the test with the first few of its problems.
func (t *tally) verified(test *testing.T, report keptReport) {
	addAll(&t.kept, report.Verified)
	t.wrong[recycled] += len(report.Problems)
	for _, problem := range report.Problems[:min(len(report.Problems), 5)] {
		test.Error(problem)
	}
}

func (t *tally) String() string {
	return fmt.Sprintf("scenarios %d; calls %d, ok %d; failed: %s; faults: %s; functions ran %d times, %d of these again; paths: %s; kept: %s; %s",
		t.scenarios, t.calls, t.ok, list(t.codes), list(t.faults), t.commands, t.repeated, list(t.paths), list(t.kept), t.verdict())
}

// verdict returns the number of faults of each kind.
func (t *tally) verdict() string {
	kinds := []string{wrongResult, twice, late, untrue, groundless, leak, recycled}
	for i, kind := range kinds {
		kinds[i] = fmt.Sprintf("%s %d", kind, t.wrong[kind])
	}
	return strings.Join(kinds, ", ")
}

func list(counts map[string]int) string {
	parts := make([]string, 0, len(counts))
	for _, key := range slices.Sorted(maps.Keys(counts)) {
		parts = append(parts, fmt.Sprintf("%s %d", key, counts[key]))
	}
	return strings.Join(parts, ", ")
}
