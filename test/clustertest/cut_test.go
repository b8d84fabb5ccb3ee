package clustertest_test

import (
	"context"
	"fmt"
	"io"
	"iter"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// detection is the longest time to declare a frozen node dead, with the jitter of two ticks.
const detection = 9500 * time.Millisecond

func cutBothWays(c *mpregtest.Cluster, a, b int) {
	c.Cut(a, b)
	c.Cut(b, a)
}

// TestCutConnectionMovesIdempotentCalls cuts the connection to a provider while more calls are in flight than the retry
// budget allows. They go to another provider, or to the same one through a relay.
func TestCutConnectionMovesIdempotentCalls(t *testing.T) {
	one := func() int { return 1 }
	stream := func() iter.Seq2[int, error] { return func(yield func(int, error) bool) { yield(1, nil) } }
	call := func(ctx context.Context, c *mpreg.Client) error {
		_, err := c.Call(ctx, "f")
		return err
	}
	for name, test := range map[string]struct {
		fn      any
		options []mpreg.CallOption
		call    func(context.Context, *mpreg.Client) error
	}{
		"call":   {one, nil, call},
		"pinned": {one, []mpreg.CallOption{mpreg.OnNode("node-1")}, call},
		"hedged": {one, []mpreg.CallOption{mpreg.Hedge(time.Minute)}, call},
		"upload": {func(io.Reader) {}, nil, func(ctx context.Context, c *mpreg.Client) error {
			_, err := c.Call(ctx, "f", mpreg.Input(strings.NewReader("data")))
			return err
		}},
		"stream": {stream, nil, func(ctx context.Context, c *mpreg.Client) error {
			for _, err := range c.Stream(ctx, "f") {
				if err != nil {
					return err
				}
			}
			return nil
		}},
	} {
		for _, providers := range []int{1, 2} {
			inBubble(t, fmt.Sprint(name, " with ", providers, " providers"), func(t *testing.T) {
				c := mpregtest.NewCluster(t, 3, mpregtest.Latency(20*time.Millisecond))
				for i := range providers {
					c.Node(1+i).Server().MustRegister("f", mpreg.Func(test.fn, mpreg.Idempotent()))
				}
				c.WaitConverged()
				client := c.Node(0).Server().Client().With(append(test.options, mpreg.Timeout(detection))...)
				cutBothWays(c, 0, 1)
				var calls sync.WaitGroup
				var failed sync.Once
				for range 300 {
					calls.Go(func() {
						if err := test.call(t.Context(), client); err != nil {
							failed.Do(func() { t.Error(err) })
						}
					})
				}
				calls.Wait()
			})
		}
	}
}

// TestCutConnectionKeepsOtherCalls checks that a call without an alternative still gets its response after a long cut.
func TestCutConnectionKeepsOtherCalls(t *testing.T) {
	for name, test := range map[string]struct {
		nodes   int
		options []mpreg.FuncOption
	}{
		"not idempotent": {3, nil},
		"no relay":       {2, []mpreg.FuncOption{mpreg.Idempotent()}},
	} {
		inBubble(t, name, func(t *testing.T) {
			c := mpregtest.NewCluster(t, test.nodes, mpregtest.Latency(time.Millisecond))
			c.Node(1).Server().MustRegister("f", mpreg.Func(func() { testkit.Pass(time.Second) }, test.options...))
			c.WaitConverged()
			done := testkit.Later(func() (mpreg.Value, error) { return c.Node(0).Server().Client().Call(t.Context(), "f") })
			testkit.Pass(100 * time.Millisecond)
			cutBothWays(c, 0, 1)
			testkit.Pass(15 * time.Second)
			c.Heal()
			testkit.Must(t, (<-done).Err)
		})
	}
}

// TestRelayDuringSuspicion calls across a cut, whose ends keep suspecting each other.
func TestRelayDuringSuspicion(t *testing.T) {
	inBubble(t, "cut", func(t *testing.T) {
		c := mpregtest.NewCluster(t, 3, mpregtest.Latency(100*time.Millisecond))
		c.Node(1).Server().MustRegister("f", func() {})
		c.WaitConverged()
		cutBothWays(c, 0, 1)
		testkit.Pass(4500 * time.Millisecond)
		var calls sync.WaitGroup
		for range 600 {
			calls.Go(func() {
				if _, err := c.Node(0).Server().Client().Call(t.Context(), "f"); err != nil {
					t.Error(err)
				}
			})
			testkit.Pass(100 * time.Millisecond)
		}
		calls.Wait()
	})
}

// TestRetryOnNodeThatWasBusy kills the node that took a call which the only other provider had rejected.
func TestRetryOnNodeThatWasBusy(t *testing.T) {
	inBubble(t, "kill", func(t *testing.T) {
		started := make(chan int, 3)
		c := mpregtest.NewCluster(t, 3, mpregtest.Latency(time.Millisecond), mpregtest.Setup(func(i int, s *mpreg.Server) error {
			if i == 0 {
				return nil
			}
			return s.Register("f", mpreg.Func(func(seconds int) {
				started <- i
				testkit.Pass(time.Duration(seconds) * time.Second)
			}, mpreg.Idempotent(), mpreg.MaxConcurrent(1), mpreg.MaxQueued(-1)))
		}))
		call := func(via, seconds int) <-chan testkit.Outcome[mpreg.Value] {
			client := c.Node(via).Server().Client().With(mpreg.Key("same"))
			return testkit.Later(func() (mpreg.Value, error) { return client.Call(t.Context(), "f", seconds) })
		}
		first := call(0, 1)
		<-started
		second := call(0, 5)
		other := <-started
		testkit.Must(t, (<-first).Err)
		c.Node(other).Kill()
		testkit.Must(t, (<-second).Err)
	})
}

// TestHedgeAvoidsFrozenRelay has two providers that the coordinator reaches only through two relays.
func TestHedgeAvoidsFrozenRelay(t *testing.T) {
	for trial := range 8 { // the first attempt picks a relay at random
		inBubble(t, fmt.Sprint(trial), func(t *testing.T) {
			c := mpregtest.NewCluster(t, 5, mpregtest.Seeds(2), mpregtest.Latency(time.Millisecond),
				mpregtest.Config(func(i int, cfg *mpreg.Config) { cfg.Unreachable = i >= 2 }))
			for _, node := range c.Nodes()[3:] {
				node.Server().MustRegister("f", mpreg.Func(func() {}, mpreg.Idempotent()))
			}
			c.WaitConverged()
			c.Node(0).Freeze()
			client := c.Node(2).Server().Client().With(mpreg.Hedge(50*time.Millisecond), mpreg.Timeout(time.Second))
			_, err := client.Call(t.Context(), "f")
			testkit.Must(t, err)
		})
	}
}
