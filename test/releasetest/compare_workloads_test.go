package releasetest_test

import (
	"cmp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/mpreg/mpreg/test/compare"
)

// maxConfirmed is the number of pairs with unlisted differences after which the others are not run again. The test has
// failed by then, and a change that affects every pair would otherwise take many times as long.
const maxConfirmed = 4

// A workloadComparison compares the pairs of a workload and a host. It is safe for concurrent use.
type workloadComparison struct {
	t          *testing.T
	old, today string // the builds of test/compare/workloads
	listed     compare.List
	confirmed  atomic.Int32 // pairs that have an unlisted difference
}

func compareWorkloads(t *testing.T, c comparison) []compare.Difference {
	w := &workloadComparison{
		t:      t,
		old:    buildProgram(t, c.old.tree, "workloads"),
		today:  buildProgram(t, c.today.tree, "workloads"),
		listed: c.listed,
	}
	pairs := strings.Split(strings.TrimSpace(run(t, w.today)), "\n")
	pairs = slices.DeleteFunc(pairs, func(pair string) bool { return !strings.Contains(pair, *onlyPairs) })
	if len(pairs) == 0 {
		t.Fatalf("no pair of a workload and a host contains %q", *onlyPairs)
	}
	t.Logf("comparing %d pairs of a workload and a host", len(pairs))

	differences := make([][]compare.Difference, len(pairs))
	processors := make(chan struct{}, runtime.GOMAXPROCS(0))
	var wg sync.WaitGroup
	for i, pair := range pairs {
		processors <- struct{}{}
		wg.Go(func() {
			defer func() { <-processors }()
			workload, host, _ := strings.Cut(pair, " ")
			differences[i] = w.comparePair(workload, host)
		})
	}
	wg.Wait()
	if w.confirmed.Load() >= maxConfirmed {
		t.Logf("further pairs may differ too: the search ends after %d", maxConfirmed)
	}
	return slices.Concat(differences...)
}

func (w *workloadComparison) comparePair(workload, host string) []compare.Difference {
	differences, err := compare.Repetition{
		Released: func() compare.Outcomes { return w.runPair(w.old, workload, host) },
		Current:  func() compare.Outcomes { return w.runPair(w.today, workload, host) },
		Listed:   w.listed,
		Name:     compare.Input("workload=" + workload + " host=" + host),
		GiveUp:   func() bool { return w.t.Failed() || w.confirmed.Load() >= maxConfirmed },
	}.Run()
	if err != nil {
		w.t.Errorf("%s on %s: %v", workload, host, err)
	}
	if _, unknown := w.listed.Match(differences); len(unknown) > 0 {
		w.confirmed.Add(1)
	}
	return differences
}

// runPair returns the outcomes of one run, or nil if the program has failed, as it does for lack of memory.
func (w *workloadComparison) runPair(program, workload, host string) compare.Outcomes {
	out, crash := runCommand(w.t, program, workload, host)
	outcomes, err := compare.Parse(out)
	if err := cmp.Or(crash, err); err != nil {
		w.t.Logf("%s on %s has failed: %.1000v", workload, host, err)
		return nil
	}
	return outcomes
}
