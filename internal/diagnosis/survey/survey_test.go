package survey_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/diagnosis"
	"github.com/mpreg/mpreg/internal/diagnosis/survey"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

func TestMain(m *testing.M) { testkit.Main(m) }

func quiet(more ...mpreg.ServerOption) mpregtest.Option {
	return mpregtest.ServerOptions(func(int) []mpreg.ServerOption {
		return append([]mpreg.ServerOption{mpreg.WithLogger(testkit.Quiet)}, more...)
	})
}

// repeat calls f with a pause in between, until the test ends.
func repeat(t *testing.T, pause time.Duration, f func()) {
	t.Helper()
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		for ; t.Context().Err() == nil; testkit.Pass(pause) {
			f()
		}
	})
}

// titles returns the problems of the second of two samples.
func titles(t *testing.T, s *survey.Survey) (titles []string) {
	t.Helper()
	_, err := s.Sample(t.Context())
	testkit.Must(t, err)
	testkit.Pass(time.Second)
	sample, err := s.Sample(t.Context())
	testkit.Must(t, err)
	for _, p := range diagnosis.Diagnose(sample) {
		titles = append(titles, p.Title)
	}
	return titles
}

// TestHealthyCluster samples a cluster under load, and goes on while each node restarts several times.
func TestHealthyCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const nodes = 4
		c := mpregtest.NewCluster(t, nodes, quiet(), mpregtest.Seeds(nodes), mpregtest.Latency(time.Millisecond),
			mpregtest.Setup(func(i int, s *mpreg.Server) error {
				for _, shard := range []int{i, (i + 1) % nodes} {
					s.MustRegister("search", func() { testkit.Pass(time.Duration(5+shard) * time.Millisecond) }, fmt.Sprint("shard=", shard))
				}
				return s.Register("report", func() { testkit.Pass(3 * time.Second) }) // which prolongs each drain
			}))
		client := c.Client()
		check := func(_ any, err error) {
			if err != nil && t.Context().Err() == nil {
				t.Errorf("a call failed: %v", err)
			}
		}
		for range 8 {
			repeat(t, 0, func() { check(client.Call(t.Context(), "report")) })
		}
		repeat(t, 200*time.Millisecond, func() {
			r := mpreg.NewRequest()
			r.Add("search").AtEach("shard=*").RequireShards(1)
			check(client.Do(t.Context(), r))
		})
		var measured atomic.Int64
		s := &survey.Survey{Client: c.Client(), Timeout: time.Second}
		repeat(t, 500*time.Millisecond, func() {
			sample, err := s.Sample(t.Context())
			if check(nil, err); err != nil {
				return
			}
			if sample.Complete() {
				measured.Add(1)
			}
			for _, p := range diagnosis.Diagnose(sample) {
				t.Errorf("%s: %s. %s %s", sample.Time.Format(time.TimeOnly), p.Title, p.Detail, p.Message)
			}
		})
		testkit.Pass(10 * time.Second)
		for range diagnosis.CrashLoopCrashes {
			for _, n := range c.Nodes() {
				testkit.Must(t, n.Stop())
				testkit.Pass(time.Second)
				n.Restart()
				c.WaitConverged()
				testkit.Pass(time.Second)
			}
		}
		if measured.Load() == 0 {
			t.Error("no sample had rates")
		}
	})
}

// TestNodeCrashLoop asks each node, of which only the first has seen the crashes.
func TestNodeCrashLoop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 2, quiet())
		for range diagnosis.CrashLoopCrashes {
			c.Node(1).Kill()
			c.WaitConverged()
			c.Node(1).Restart()
			c.WaitConverged()
		}
		for _, n := range c.Nodes() {
			if got := titles(t, &survey.Survey{Client: n.Client()}); !slices.Equal(got, []string{"Node node-1 is in a crash loop"}) {
				t.Errorf("through %s: %q", n.Name(), got)
			}
		}
		testkit.Pass(diagnosis.CrashLoopWindow)
		if got := titles(t, &survey.Survey{Client: c.Client()}); got != nil {
			t.Errorf("later: %q", got)
		}
	})
}

// TestParameterTypes has providers whose signatures read the same, at different locs and at the same.
func TestParameterTypes(t *testing.T) {
	for _, sharded := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			c := mpregtest.NewCluster(t, 3, quiet(), mpregtest.Setup(func(i int, s *mpreg.Server) error {
				var locs []string
				if sharded {
					locs = []string{fmt.Sprint("shard=", i)}
				}
				if i == 1 {
					type order struct{ Cents string }
					return s.Register("pay", func(order) {}, locs...)
				}
				type order struct{ Cents int }
				return s.Register("pay", func(order) {}, locs...)
			}))
			client := c.Node(0).Client()
			repeat(t, 100*time.Millisecond, func() {
				for _, n := range c.Nodes() {
					_, _ = client.With(mpreg.OnNode(n.Name())).Call(t.Context(), "pay", map[string]int{"Cents": 5})
				}
			})
			testkit.Pass(3 * time.Second)
			got := titles(t, &survey.Survey{Client: client})
			if len(got) != 1 || !strings.HasPrefix(got[0], "pay has a different signature") || !strings.HasSuffix(got[0], " on node-1") {
				t.Errorf("sharded: %v, problems: %q", sharded, got)
			}
		})
	}
}

func TestDeniedCallsAreNotRepeated(t *testing.T) {
	for _, denied := range []string{"mpreg.peers", "mpreg.status", "mpreg.activity", "mpreg.requests"} {
		t.Run(denied, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var denials atomic.Int64
				authorize := mpreg.WithAuthorizer(func(_ context.Context, call *mpreg.Invocation) error {
					if call.Function != denied {
						return nil
					}
					denials.Add(1)
					return mpreg.Errorf(mpreg.PermissionDenied, "not for viewers")
				})
				c := mpregtest.NewCluster(t, 3, quiet(authorize))
				_, _ = c.Node(0).Client().Call(t.Context(), "missing") // so that there are errors to read
				s := &survey.Survey{Client: c.Node(0).Client()}
				for range 3 {
					if _, err := s.Sample(t.Context()); (err != nil) != (denied == "mpreg.peers") {
						t.Errorf("Sample: %v", err)
					}
					testkit.Pass(time.Minute)
				}
				if n := denials.Load(); n != 1 {
					t.Errorf("%d calls were denied, want 1", n)
				}
			})
		})
	}
}
