package chaos_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// availability counts the outcomes of TestAvailability.
type availability struct {
	runs, calls int
	failed      int            // calls with a failure that has no excuse
	excused     map[string]int // failures, by the name of their excuse
	chains      int
}

func (a *availability) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%d runs, %d calls, %d chains; %d calls failed; excused:", a.runs, a.calls, a.chains, a.failed)
	for _, e := range excuses {
		fmt.Fprintf(&b, "\n  %d × %s: %s", a.excused[e.name], e.name, e.reason)
	}
	return b.String()
}

// TestAvailability: under faults that the cluster promises to mask, every call succeeds in time, with or
// without chains.
func TestAvailability(t *testing.T) {
	var sum availability
	for _, seed := range selectSeeds(ciSeeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { newDeployment(seed).run(t, true, &sum) })
		})
		if !newDeployment(seed).chainHeavy {
			continue
		}
		t.Run(fmt.Sprint(seed, "-unchained"), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { newDeployment(seed).run(t, false, &sum) })
		})
	}
	t.Log(&sum)
	if sum.runs >= ciSeeds && sum.chains == 0 {
		t.Error("no commands were sent as a chain")
	}
}

// run runs the deployment in a bubble, with chains turned on or off.
func (d *deployment) run(t *testing.T, chained bool, sum *availability) {
	l := newLedger()
	var chains chainCounter
	summary := d.String() // before any function moves
	cluster := d.newCluster(t, l, func(s *mpreg.Server) {
		if d.chainHeavy {
			chains.attach(s)
		}
		if !chained { // the coordinator must then see each command before it runs
			s.Observe(func(context.Context, mpreg.Event) {}, mpreg.CommandStarted)
		}
	})
	workers := startWorkers(t, &d.scenario, l, cluster.Dial, func(node int) string { return "ws://" + nodeName(node) })
	cluster.WaitConverged()

	tl := newTimeline()
	for _, node := range d.spares {
		tl.beginOutage(node, nil)
	}
	defer func() {
		if t.Failed() {
			t.Logf("%s\n%v", summary, tl)
			t.Logf("to run it again: go test ./test/chaos -run TestAvailability -chaos.seed=%d -count=20 -chaos.logs", d.seed)
		}
	}()
	traffic := newTraffic(t.Context(), d, cluster, tl)
	(&operator{
		deployment: d, t: t, r: rand.New(rand.NewPCG(d.seed, 12)),
		cluster: cluster, ledger: l, workers: workers, timeline: tl, traffic: traffic,
		workload: &workload{deployment: d, r: rand.New(rand.NewPCG(d.seed, 13))},
	}).run()

	sum.runs++
	sum.chains += chains.count()
	if n := chains.count(); !chained && n > 0 {
		t.Errorf("%d chains were sent, although they are turned off", n)
	}
	(&oracle{deployment: d, ledger: l, timeline: tl, probes: traffic.probes}).judge(t, sum)
}

// newCluster starts all nodes except the spares. observe is called for each new server.
func (d *deployment) newCluster(t *testing.T, l *ledger, observe func(*mpreg.Server)) *mpregtest.Cluster {
	cluster := mpregtest.NewCluster(t, d.nodes,
		mpregtest.NoWait(),
		mpregtest.Seeds(d.seedNodes),
		mpregtest.Latency(d.latency),
		mpregtest.Config(d.configure),
		mpregtest.ServerOptions(func(int) []mpreg.ServerOption {
			if *logs {
				return nil
			}
			return []mpreg.ServerOption{mpreg.WithLogger(testkit.Quiet)}
		}),
		mpregtest.Setup(func(node int, s *mpreg.Server) error {
			observe(s)
			for _, f := range d.functions {
				if err := f.register(node, s, l); err != nil {
					return err
				}
			}
			return nil
		}))
	for _, node := range d.spares {
		cluster.Node(node).Kill() // before its first dial completes, so that it is new to the others later
	}
	return cluster
}
