package releasetest_test

import (
	"cmp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/mpreg/mpreg/test/compare"
)

// maxRuns is how often each version runs a workload before a difference counts. Schedules, routing and garbage collection
// vary even in fake time. If the versions behave alike, the chance that all runs of one have lower figures than all runs
// of the other is 1 in 1.3 million.
const maxRuns = 12

func compareWorkloads(t *testing.T, c comparison) []compare.Difference {
	old := buildProgram(t, c.old.tree, "workloads")
	today := buildProgram(t, c.today.tree, "workloads")
	pairs := slices.Collect(strings.Lines(run(t, today)))
	t.Logf("comparing %d pairs of a workload and a host", len(pairs))

	differences := make([][]compare.Difference, len(pairs))
	processors := make(chan struct{}, runtime.GOMAXPROCS(0))
	var wg sync.WaitGroup
	for i, pair := range pairs {
		processors <- struct{}{}
		wg.Go(func() {
			defer func() { <-processors }()
			workload, host, _ := strings.Cut(strings.TrimSpace(pair), " ")
			differences[i] = comparePair(t, c.listed, workloadRun{old, workload, host}, workloadRun{today, workload, host})
		})
	}
	wg.Wait()
	return slices.Concat(differences...)
}

// comparePair runs the versions in turn, until they no longer have an unlisted difference, or for maxRuns times.
func comparePair(t *testing.T, listed compare.List, old, today workloadRun) (differences []compare.Difference) {
	var released, current []compare.Outcomes
	for range maxRuns {
		released = append(released, old.outcomes(t))
		current = append(current, today.outcomes(t))
		differences = compare.Varying(released, current)
		if _, unknown := listed.Match(differences); len(unknown) == 0 {
			break
		}
	}
	// A workload that a mistake in the suite has broken would fail alike in both versions, and so compare nothing.
	failed := released[0][old.input("failed-calls")]
	if old.host == "plain" && failed != "0" {
		t.Errorf("the workload %s is not healthy even on a plain host: %q", old.workload, released[0])
	}
	return differences
}

// A workloadRun is one pair of a workload and a host, for one build of test/compare/workloads.
type workloadRun struct{ program, workload, host string }

func (r workloadRun) input(measure string) compare.Input {
	return compare.Input("workload=" + r.workload + " host=" + r.host + " measure=" + measure)
}

// outcomes runs the pair once. A crash, as for lack of memory, is an outcome too.
func (r workloadRun) outcomes(t *testing.T) compare.Outcomes {
	out, crash := runCommand(t, r.program, r.workload, r.host)
	outcomes, err := compare.Parse(out)
	if err := cmp.Or(crash, err); err != nil {
		t.Logf("%s on %s: %.1000v", r.workload, r.host, err)
		return compare.Outcomes{r.input("crash"): "present"}
	}
	return outcomes
}
