package clustertest_test

import (
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

func TestClientLeavesACrashedNodeForFreeOnlyOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const calls, budget = 300, 100
		c := newEmbeddedCluster(t, 1, func(_ int, s *mpreg.Server) error { return s.Register("nap", testkit.Delay) })
		client := c.Node(0).Client(mpreg.Idempotent(), mpreg.Timeout(time.Minute), mpreg.WithLogger(testkit.Quiet))
		survivors := func() int64 {
			var succeeded atomic.Int64
			var callers sync.WaitGroup
			for range calls {
				callers.Go(func() {
					if _, err := client.Call(t.Context(), "nap", 5*time.Second); err == nil {
						succeeded.Add(1)
					}
				})
			}
			testkit.Pass(3 * time.Second)
			c.Node(0).Kill()
			c.Node(0).Restart()
			callers.Wait()
			return succeeded.Load()
		}
		first, repeated := survivors(), survivors()
		testkit.Pass(2 * time.Minute)
		if later := survivors(); first != calls || repeated != budget || later != calls {
			t.Errorf("got %d, %d and %d survivors, want %d, %d and %d", first, repeated, later, calls, budget, calls)
		}
	})
}

func TestABurstDoesNotCrashEachNodeInTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newEmbeddedCluster(t, 5, func(int, *mpreg.Server) error { return nil })
		c.Node(4).Server().MustRegister("nap", testkit.Delay)
		c.WaitConverged()
		client := c.ClientOf([]int{0, 1, 2, 3}, mpreg.Idempotent(), mpreg.WithLogger(testkit.Quiet))
		var callers sync.WaitGroup
		defer callers.Wait()
		for range 300 {
			callers.Go(func() { _, _ = client.Call(t.Context(), "nap", 5*time.Second) })
		}
		crashed := make(map[*mpregtest.Node]bool)
		for range 20 {
			testkit.Pass(time.Second)
			for _, node := range c.Nodes()[:4] {
				if !crashed[node] && node.Server().Status().InFlight > 200 {
					crashed[node] = true
					node.Kill()
				}
			}
		}
		if len(crashed) != 2 {
			t.Errorf("got %d crashed nodes, want 2", len(crashed))
		}
	})
}

func TestEjectionIsVisibleUntilRecovery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var journal testkit.Journal
		var broken atomic.Bool
		c := mpregtest.NewCluster(t, 3, mpregtest.ServerOptions(func(int) []mpreg.ServerOption {
			return []mpreg.ServerOption{mpreg.WithLogger(journal.Logger())}
		}))
		for i, node := range c.Nodes()[1:] {
			node.Server().MustRegister("load", func() error {
				if i == 0 && broken.Load() {
					return io.ErrClosedPipe
				}
				return nil
			})
		}
		c.WaitConverged()
		coordinator := c.Node(0).Server()
		request := mpreg.NewRequest()
		request.Add("load", "load")
		for _, want := range []bool{false, true, false} {
			broken.Store(want)
			for range 400 {
				_, _ = coordinator.Client().Call(t.Context(), "load")
				testkit.Pass(500 * time.Millisecond)
			}
			placements, err := coordinator.Client().Explain(t.Context(), request)
			testkit.Must(t, err)
			status := coordinator.Status()
			for where, got := range map[string]bool{
				"the status": slices.Contains(status.Ejected, "node-1"),
				"a symptom":  slices.ContainsFunc(status.Symptoms, func(s mpreg.Symptom) bool { return s.Subject == "ejection of node-1" }),
				"Explain":    strings.HasSuffix(placements[0].Why, "probes: node-1"),
			} {
				if got != want {
					t.Errorf("%s shows an ejection: got %v, want %v", where, got, want)
				}
			}
		}
		if got := strings.Count(strings.Join(journal.Take(), "\n"), "provider ejected"); got != 1 {
			t.Errorf("got %d log lines about the ejection, want 1", got)
		}
	})
}

// After the deployment, the nodes list the old and the new label as shards, but no call names either.
func TestFailureIsReportedAfterALabelHasChanged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		version := "version=1"
		c := mpregtest.NewCluster(t, 2,
			mpregtest.Config(func(_ int, cfg *mpreg.Config) { cfg.Resources = []string{version} }),
			mpregtest.Setup(func(_ int, s *mpreg.Server) error {
				return s.Register("load", func() error { return io.ErrClosedPipe })
			}))
		version = "version=2"
		for _, node := range c.Nodes() {
			testkit.Must(t, node.Stop())
			node.Restart()
			c.WaitConverged()
		}
		s := c.Node(0).Server()
		for range 200 {
			_, _ = s.Client().Call(t.Context(), "load")
			testkit.Pass(200 * time.Millisecond)
		}
		if got := s.Status().Symptoms; !slices.ContainsFunc(got, func(s mpreg.Symptom) bool { return s.Kind == "failing" }) {
			t.Errorf("got the symptoms %+v, want one for the failures", got)
		}
	})
}
