package mpreg_test

import (
	"errors"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpregtest"
)

// silentCluster returns a cluster that logs nothing, with a function that takes 5 s.
func silentCluster(t *testing.T, nodes int, options ...mpregtest.Option) *mpregtest.Cluster {
	return mpregtest.NewCluster(t, nodes, append(options,
		mpregtest.ServerOptions(func(int) []mpreg.ServerOption {
			return []mpreg.ServerOption{mpreg.WithLogger(slog.New(slog.DiscardHandler))}
		}),
		mpregtest.Setup(func(_ int, s *mpreg.Server) error {
			return s.Register("slow", func() { testkit.Pass(5 * time.Second) })
		}))...)
}

// untilAnswered calls a function again and again, with a pause after each failure, until a call is
// answered. It returns how long that took.
func untilAnswered(t *testing.T, client *mpreg.Client, pause time.Duration) time.Duration {
	begun := time.Now()
	for {
		if _, err := client.With(mpreg.Timeout(50*time.Millisecond)).Call(t.Context(), "echo", 1); err == nil {
			return time.Since(begun)
		}
		testkit.Pass(pause)
	}
}

// TestClientOfFrozenNode checks when a client notices that its node stands still: when it
// makes calls elsewhere, and when a call that waits for the node fails.
func TestClientOfFrozenNode(t *testing.T) {
	for name, test := range map[string]struct {
		options []mpreg.ClientOption
		pause   time.Duration // between two calls
		moves   time.Duration // the latest time at which calls are answered
		fails   time.Duration // the latest time at which the waiting call has failed
	}{
		"default":      {nil, 0, 3100 * time.Millisecond, 12 * time.Second},
		"now and then": {nil, time.Second, 4100 * time.Millisecond, 12 * time.Second},
		"fast": {[]mpreg.ClientOption{mpreg.WithKeepalive(100*time.Millisecond, time.Second)},
			0, 500 * time.Millisecond, 1200 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := silentCluster(t, 2)
				client := c.ClientOf([]int{0, 1}, test.options...)
				if err := client.Ready(t.Context()); err != nil {
					t.Fatal(err)
				}
				c.Node(0).Freeze()
				frozen := time.Now()
				failed := make(chan time.Duration, 1)
				if test.pause == 0 {
					go func() {
						if _, err := client.Call(t.Context(), "slow"); err == nil {
							t.Error("a frozen node answered")
						}
						failed <- time.Since(frozen)
					}()
				}
				if took := untilAnswered(t, client, test.pause); took > test.moves {
					t.Errorf("calls go elsewhere after %v, want at most %v", took, test.moves)
				}
				if test.pause == 0 {
					if took := <-failed; took > test.fails || took < test.moves {
						t.Errorf("the waiting call failed after %v, want %v to %v", took, test.moves, test.fails)
					}
				}
			})
		})
	}
}

// TestClientOfNodeThatWakesUp checks that a call outlasts a stall of its node, though new calls
// go elsewhere, and that the client then closes the link that it does not need any more.
func TestClientOfNodeThatWakesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := silentCluster(t, 2)
		client := c.ClientOf([]int{0, 1})
		if err := client.Ready(t.Context()); err != nil {
			t.Fatal(err)
		}
		done := make(chan error, 1)
		go func() {
			_, err := client.With(mpreg.OnNode("node-0")).Call(t.Context(), "slow")
			done <- err
		}()
		synctest.Wait()
		c.Node(0).Freeze()
		untilAnswered(t, client, 0)
		c.Node(0).Thaw()
		if err := <-done; err != nil {
			t.Errorf("the call that waited for the node: %v", err)
		}
		synctest.Wait()
		if s := nodetest.Status(t, c.Node(0).Server()); s.LinkKinds.Clients != 0 {
			t.Errorf("%d clients still have a link to the node", s.LinkKinds.Clients)
		}
	})
}

// TestClientWithoutKeepalive checks that a client that sends no pings waits as long as its call
// allows.
func TestClientWithoutKeepalive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := silentCluster(t, 2)
		client := c.ClientOf([]int{0, 1}, mpreg.WithKeepalive(-1, 0))
		if err := client.Ready(t.Context()); err != nil {
			t.Fatal(err)
		}
		c.Node(0).Freeze()
		frozen := time.Now()
		_, err := client.With(mpreg.Timeout(time.Minute)).Call(t.Context(), "echo", 1)
		if took := time.Since(frozen); took != time.Minute {
			t.Errorf("the call ended after %v: %v", took, err)
		}
	})
}

// TestClientLeavesFullNode checks that a request which its node refuses for lack of room goes to
// the next node, and that a client without another node gets the refusal.
func TestClientLeavesFullNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 2,
			mpregtest.Config(func(i int, cfg *mpreg.Config) {
				if i == 0 {
					cfg.MaxInFlight = 1
				}
			}),
			mpregtest.Setup(func(_ int, s *mpreg.Server) error {
				return s.Register("slow", func() { testkit.Pass(5 * time.Second) })
			}))
		other, lone, client := c.ClientOf([]int{0}), c.ClientOf([]int{0}), c.ClientOf([]int{0, 1})
		for _, client := range []*mpreg.Client{other, lone, client} {
			if err := client.Ready(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		testkit.Pass(time.Minute)
		done := make(chan error, 1)
		go func() {
			_, err := other.Call(t.Context(), "slow")
			done <- err
		}()
		testkit.Pass(time.Second)
		if _, err := lone.Call(t.Context(), "echo", 1); !errors.Is(err, mpreg.ResourceExhausted) {
			t.Errorf("a client that knows no other node: %v, want %v", err, mpreg.ResourceExhausted)
		}
		if _, err := client.Call(t.Context(), "echo", 1); err != nil {
			t.Errorf("a client that knows another node: %v", err)
		}
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

// TestWaitForRouteOutlastsRestarts checks that calls which may wait are answered though the only
// node that their client knows is drained, is away for longer than a few attempts take, and
// comes back.
func TestWaitForRouteOutlastsRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := silentCluster(t, 1, mpregtest.Latency(5*time.Millisecond)) // so that calls meet the drain
		client := c.ClientOf([]int{0}, mpreg.WaitForRoute(), mpreg.Timeout(5*time.Minute))
		var callers sync.WaitGroup
		over := make(chan struct{})
		for range 16 {
			callers.Go(func() {
				for calls := 0; ; calls++ {
					if _, err := client.Call(t.Context(), "echo", 1); err != nil {
						t.Errorf("call %d: %v", calls, err)
						return
					}
					select {
					case <-over:
						return
					case <-time.After(time.Millisecond):
					}
				}
			})
		}
		for _, away := range []time.Duration{0, time.Second, time.Minute} {
			testkit.Pass(100 * time.Millisecond)
			if err := c.Node(0).Stop(); err != nil {
				t.Error(err)
			}
			testkit.Pass(away)
			c.Node(0).Restart()
		}
		close(over)
		callers.Wait()
	})
}
