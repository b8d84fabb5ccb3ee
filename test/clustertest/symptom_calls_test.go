package clustertest_test

import (
	"context"
	"fmt"
	"iter"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// wantExplained checks that a problem is listed, with some words in its detail or message.
func wantExplained(t *testing.T, n *mpregtest.Node, title, words string) {
	t.Helper()
	var all []string
	for _, p := range diagnoseAt(t, n) {
		if p.Title == title && strings.Contains(p.Detail+p.Message, words) {
			return
		}
		all = append(all, p.Title, p.Detail, p.Message)
	}
	t.Errorf("got %q, want %q with %q", all, title, words)
}

func TestSubscriptionsThatARestartEndsAreNoProblem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 2, mpregtest.Config(func(_ int, cfg *mpreg.Config) { cfg.DrainTimeout = 5 * time.Second }))
		provider := c.Node(1)
		restartAfter := func(d time.Duration) {
			subscribe(t, c.Node(0).Client(), 1e6, time.Second)
			testkit.Pass(d)
			_ = provider.Stop()
			provider.Restart()
			provider.Server().MustRegister("ticks", ticks)
			c.WaitConverged()
		}
		provider.Server().MustRegister("ticks", ticks)
		c.WaitConverged()
		restartAfter(time.Minute)
		wantProblems(t, c.Node(0))
		restartAfter(time.Second)
		wantProblems(t, c.Node(0), "ticks had errors")
	})
}

func TestProblemOfAllNodesNamesAll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 3, mpregtest.Setup(func(_ int, s *mpreg.Server) error {
			return s.Register("f", func(id int) error {
				if id%10 == 0 {
					return &mpreg.Error{Code: mpreg.Unavailable, Message: "no database"}
				}
				return nil
			})
		}))
		client := c.Node(0).Client()
		var ids atomic.Int64
		keepCalling(t, 90*time.Millisecond, func(ctx context.Context) {
			id := ids.Add(1)
			_, _ = client.With(mpreg.OnNode(fmt.Sprint("node-", id%3))).Call(ctx, "f", id)
		})
		testkit.Pass(20 * time.Second)
		for range 5 {
			wantProblems(t, c.Node(0), "f fails on node-0, node-1, node-2")
		}
	})
}

// TestErrorsFromTheStartAreAProblem has no better past, and too few errors for the rates of a view that was just opened.
func TestErrorsFromTheStartAreAProblem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := mpregtest.NewCluster(t, 1).Node(0)
		for function, percent := range map[string]int64{"broken": 15, "normal": 8} {
			var calls atomic.Int64
			n.Server().MustRegister(function, func() error {
				if calls.Add(percent)%100 < percent {
					return fmt.Errorf("%s has no template", function)
				}
				return nil
			})
			keepCalling(t, 100*time.Millisecond, func(ctx context.Context) { _, _ = n.Server().Client().Call(ctx, function) })
		}
		testkit.Pass(3 * time.Minute)
		wantProblems(t, n, "broken fails on node-0")
		wantExplained(t, n, "broken fails on node-0", "no template")
	})
}

func TestSlowNodeWithoutAPastSharesTheProblem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 2, mpregtest.Setup(func(_ int, s *mpreg.Server) error { return s.Register("f", testkit.Pass) }))
		start := time.Now()
		for i, n := range c.Nodes() {
			client := n.Client().With(mpreg.OnNode(n.Name()))
			keepCalling(t, 200*time.Millisecond, func(ctx context.Context) {
				if time.Since(start) > 10*time.Second {
					_, _ = client.Call(ctx, "f", 300*time.Millisecond)
				} else if i == 0 {
					_, _ = client.Call(ctx, "f", 10*time.Millisecond)
				}
			})
		}
		testkit.Pass(90 * time.Second)
		wantExplained(t, c.Node(0), "f is slower than before on node-0, node-1", "It began")
	})
}

// TestRestartsOfManyNodesChangeNothing moves clients with different models between nodes, which changes the mix of each.
func TestRestartsOfManyNodesChangeNothing(t *testing.T) {
	testkit.Large(t)
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 20, mpregtest.Latency(time.Millisecond), mpregtest.Setup(func(i int, s *mpreg.Server) error {
			predict := func(id int) string { return fmt.Sprintf("%*d", 10+i%2*10_000, id) }
			return s.Register("predict", mpreg.Func(predict, mpreg.Idempotent()), fmt.Sprint("model=", i%2))
		}))
		var ids atomic.Int64
		for model := range 2 {
			client := c.ClientOf([]int{1 + model, 2 + model}).With(mpreg.At(fmt.Sprint("model=", model)))
			keepCalling(t, 200*time.Millisecond, func(ctx context.Context) {
				if _, err := client.Call(ctx, "predict", ids.Add(1)); err != nil && ctx.Err() == nil {
					t.Error(err)
				}
			})
		}
		testkit.Pass(80 * time.Second)
		for _, n := range c.Nodes()[1:4] {
			testkit.Must(t, n.Stop())
			n.Restart()
			testkit.Pass(80 * time.Second)
			wantProblems(t, c.Node(0))
		}
	})
}

// TestDeploymentThatIsSlower restarts every node, so none has a past of its own. Only one of three functions stays slower.
func TestDeploymentThatIsSlower(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var delay time.Duration
		c := mpregtest.NewCluster(t, 3, mpregtest.Setup(func(_ int, s *mpreg.Server) error {
			added, started := delay, time.Now()
			s.MustRegister("search", func() { testkit.Pass(10*time.Millisecond + added) })
			s.MustRegister("large", func() { testkit.Pass(time.Second) })
			return s.Register("cold", func() {
				if time.Since(started) < 30*time.Second {
					testkit.Pass(added)
				}
			})
		}))
		client := c.ClientOf([]int{0, 1, 2})
		var ids atomic.Int64
		keepCalling(t, 250*time.Millisecond, func(ctx context.Context) {
			keyed := client.With(mpreg.Key(fmt.Sprint(ids.Add(1))))
			for _, function := range []string{"search", "large", "cold"} {
				_, _ = keyed.Call(ctx, function)
			}
		})
		testkit.Pass(70 * time.Second)
		delay = 200 * time.Millisecond
		for _, n := range c.Nodes() {
			testkit.Must(t, n.Stop())
			n.Restart()
			testkit.Pass(10 * time.Second)
		}
		testkit.Pass(80 * time.Second)
		const title = "search is slower than before on node-0, node-1, node-2"
		wantProblems(t, c.Node(0), title)
		wantExplained(t, c.Node(0), title, "node-0, node-1, node-2 started")
	})
}

func TestLostProvidersExplainOverload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 4)
		for _, n := range c.Nodes()[1:] {
			n.Server().MustRegister("f", mpreg.Func(func() { testkit.Pass(300 * time.Millisecond) }, mpreg.MaxConcurrent(1), mpreg.MaxQueued(1)))
		}
		c.WaitConverged()
		client := c.Node(0).Client()
		keepCalling(t, 200*time.Millisecond, func(ctx context.Context) { _, _ = client.Call(ctx, "f") })
		testkit.Pass(130 * time.Second)
		testkit.Must(t, c.Node(2).Stop())
		testkit.Must(t, c.Node(3).Stop())
		testkit.Pass(30 * time.Second)
		wantExplained(t, c.Node(0), "f rejects calls", "node-2, node-3 left")
	})
}

func TestTimeoutsNameTheirProvider(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 2)
		c.Node(0).Server().MustRegister("f", func() {})
		c.Node(1).Server().MustRegister("f", func(ctx context.Context) { <-ctx.Done() })
		c.WaitConverged()
		for _, n := range c.Nodes() {
			client := c.Node(0).Client().With(mpreg.OnNode(n.Name()), mpreg.Timeout(time.Second))
			keepCalling(t, 200*time.Millisecond, func(ctx context.Context) { _, _ = client.Call(ctx, "f") })
		}
		testkit.Pass(10 * time.Second)
		wantExplained(t, c.Node(0), "f times out on node-1", "timed out after 1.0 s")
	})
}

// TestLateFirstItemIsAProblem has streams of the same duration throughout, and others that always begin late.
func TestLateFirstItemIsAProblem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 2)
		client, start := c.Node(0).Client(), time.Now()
		for function, lateFrom := range map[string]time.Duration{"chat": 30 * time.Second, "report": 0} {
			c.Node(1).Server().MustRegister(function, func() iter.Seq2[int, error] {
				return func(yield func(int, error) bool) {
					first := 50 * time.Millisecond
					if time.Since(start) >= lateFrom {
						first = 2 * time.Second
					}
					testkit.Pass(first)
					yield(0, nil)
					testkit.Pass(2*time.Second - first)
				}
			})
			c.WaitConverged()
			keepCalling(t, time.Second/2, func(ctx context.Context) {
				for range client.Stream(ctx, function) {
				}
			})
		}
		testkit.Pass(2 * time.Minute)
		wantProblems(t, c.Node(0), "The first item of chat is slower than before on node-0")
	})
}

// TestCallersOfAMissingFunctionAreItsEffects has a not_found that a function passes on, which is no answer of its own.
func TestCallersOfAMissingFunctionAreItsEffects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := mpregtest.NewCluster(t, 1).Node(0)
		n.Server().MustRegister("pay", func(ctx context.Context) error {
			_, err := mpreg.FromContext(ctx).Call(ctx, "ledger")
			return err
		})
		client := n.Client()
		keepCalling(t, time.Second/2, func(ctx context.Context) { _, _ = client.Call(ctx, "pay") })
		testkit.Pass(time.Minute)
		wantProblems(t, n, "ledger is unknown", "pay fails on node-0")
		wantExplained(t, n, "pay fails on node-0", "it calls ledger")
	})
}
