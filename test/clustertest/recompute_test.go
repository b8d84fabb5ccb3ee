package clustertest_test

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpregtest"
)

// lostResultSize is the size of the lost results, large enough that they stay on their nodes.
const lostResultSize = 1 << 17

// killHolder kills the first of these nodes that holds a result.
func killHolder(t *testing.T, c *mpregtest.Cluster, nodes ...int) {
	t.Helper()
	for _, i := range nodes {
		if nodetest.Status(t, c.Node(i).Server()).Leases.Count > 0 {
			c.Node(i).Kill()
			return
		}
	}
	t.Fatalf("none of nodes %d holds a result", nodes)
}

// recomputeChain is a cluster of 7 nodes that node 0 coordinates. The function use
// needs the result of turn, which needs the result of base. Node 1 offers base,
// nodes 2 and 4 turn, and nodes 3 and 5 use, which waits for the gate at node
// 6.
type recomputeChain struct {
	*mpregtest.Cluster
	gate         chan struct{}
	bases, turns atomic.Int64 // how often base and turn ran
}

func newRecomputeChain(t *testing.T, latency, takes time.Duration, base ...mpreg.FuncOption) *recomputeChain {
	t.Helper()
	c := &recomputeChain{gate: make(chan struct{})}
	c.Cluster = mpregtest.NewCluster(t, 7, mpregtest.Setup(func(i int, s *mpreg.Server) error {
		switch i {
		case 1:
			return s.Register("base", mpreg.Func(func() string {
				c.bases.Add(1)
				testkit.Pass(takes)
				return text(lostResultSize)()
			}, base...))
		case 2, 4:
			return s.Register("turn", mpreg.Func(func(s string) string {
				c.turns.Add(1)
				testkit.Pass(takes)
				return s + s
			}, mpreg.Idempotent()))
		case 3, 5:
			return s.Register("use", func(s string, _ any) int { testkit.Pass(takes); return len(s) })
		case 6:
			return s.Register("gate", func() { <-c.gate })
		}
		return nil
	}), mpregtest.Latency(latency))
	return c
}

// TestRecomputedOnce checks that a lost result is recomputed once for all its consumers, along
// with its already released input. No node holds a result afterwards.
func TestRecomputedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newRecomputeChain(t, 5*time.Millisecond, 0, mpreg.Idempotent())
		r := mpreg.NewRequest()
		turned, gate := r.Add("turn", r.Add("base")), r.Add("gate")
		uses := make([]*mpreg.Command, 8)
		for i := range uses {
			uses[i] = r.Add("use", turned, gate)
		}
		done := testkit.Later(func() (*mpreg.Response, error) { return c.Node(0).Server().Client().Do(t.Context(), r) })
		testkit.Pass(5 * time.Second)
		killHolder(t, c.Cluster, 2, 4)
		testkit.Pass(10 * time.Second)
		close(c.gate)
		got := <-done
		testkit.Must(t, got.Err)
		for _, use := range uses {
			if n, err := mpreg.Get[int](got.Value, use); err != nil || n != 2*lostResultSize {
				t.Errorf("got %d, %v, want %d", n, err, 2*lostResultSize)
			}
		}
		if turns, bases := c.turns.Load(), c.bases.Load(); turns != 2 || bases != 2 {
			t.Errorf("turn ran %d times and base %d, want 2 of each", turns, bases)
		}
		testkit.Pass(time.Second)
		holdsNothing(t, c.Cluster)
	})
}

// TestKeptForRecomputing checks that a result that cannot be recomputed is retained while
// another node holds, and may lose, a result derived from it, regardless of when its other
// consumer finishes.
func TestKeptForRecomputing(t *testing.T) {
	for _, offset := range []time.Duration{0, 100 * time.Millisecond, 225 * time.Millisecond} {
		t.Run(offset.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newRecomputeChain(t, 50*time.Millisecond, 0)
				other := make(chan struct{})
				testkit.Must(t, c.Node(3).Server().Register("other", func(s string) int { <-other; return len(s) }))
				testkit.Pass(time.Second)
				r := mpreg.NewRequest()
				base := r.Add("base")
				use := r.Add("use", r.Add("turn", base), r.Add("gate"))
				r.Add("other", base)
				done := testkit.Later(func() (*mpreg.Response, error) { return c.Node(0).Server().Client().Do(t.Context(), r) })
				testkit.Pass(5 * time.Second)
				killHolder(t, c.Cluster, 2, 4)
				testkit.Pass(10 * time.Second)
				close(c.gate)
				testkit.Pass(offset)
				close(other)
				got := <-done
				testkit.Must(t, got.Err)
				if n, err := mpreg.Get[int](got.Value, use); err != nil || n != 2*lostResultSize || c.bases.Load() != 1 {
					t.Errorf("got %d, %v; base ran %d times", n, err, c.bases.Load())
				}
				testkit.Pass(time.Second)
				holdsNothing(t, c.Cluster)
			})
		})
	}
}

// TestCanceledWhileRecomputing cancels a request at various points during recomputation.
// Afterwards no node runs any of its commands or holds a result beyond one lease period.
func TestCanceledWhileRecomputing(t *testing.T) {
	for _, offset := range []time.Duration{20 * time.Millisecond, 90 * time.Millisecond, 160 * time.Millisecond} {
		t.Run(offset.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newRecomputeChain(t, 20*time.Millisecond, 20*time.Millisecond, mpreg.Idempotent())
				r := mpreg.NewRequest()
				turned, gate := r.Add("turn", r.Add("base")), r.Add("gate")
				for range 3 {
					r.Add("use", turned, gate)
				}
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				done := testkit.Later(func() (*mpreg.Response, error) { return c.Node(0).Server().Client().Do(ctx, r) })
				testkit.Pass(2 * time.Second)
				killHolder(t, c.Cluster, 2, 4)
				testkit.Pass(10 * time.Second)
				close(c.gate)
				testkit.Pass(offset)
				cancel()
				if got := <-done; got.Err != nil && !errors.Is(got.Err, context.Canceled) {
					t.Errorf("got %v", got.Err)
				}
				testkit.Pass(31 * time.Second)
				holdsNothing(t, c.Cluster)
			})
		})
	}
}

// TestManyLostAtOnce checks that a command that loses most of its inputs with one node runs
// once they are recomputed.
func TestManyLostAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const inputs = 24
		gate := make(chan struct{})
		c := mpregtest.NewCluster(t, 4, mpregtest.Setup(func(i int, s *mpreg.Server) error {
			switch i {
			case 1, 2:
				return s.Register("make", mpreg.Func(func(n int) string {
					testkit.Pass(time.Millisecond) // so that both nodes make some of them
					return text(lostResultSize + n)()
				}, mpreg.Idempotent()))
			case 3:
				return errors.Join(
					s.Register("gate", func() { <-gate }),
					s.Register("use", func(list []string, _ any) int { return len(strings.Join(list, "")) }))
			}
			return nil
		}))
		r := mpreg.NewRequest()
		var list []any
		want := 0
		for i := range inputs {
			list = append(list, r.Add("make", i).Named("m"+strconv.Itoa(i)))
			want += lostResultSize + i
		}
		use := r.Add("use", list, r.Add("gate"))
		done := testkit.Later(func() (*mpreg.Response, error) { return c.Node(0).Server().Client().Do(t.Context(), r) })
		testkit.Pass(5 * time.Second)
		lost := 1
		if nodetest.Status(t, c.Node(2).Server()).Leases.Count > inputs/2 {
			lost = 2
		}
		if n := nodetest.Status(t, c.Node(lost).Server()).Leases.Count; n < 4 {
			t.Fatalf("only %d results will be lost", n)
		}
		c.Node(lost).Kill()
		testkit.Pass(10 * time.Second)
		close(gate)
		got := <-done
		testkit.Must(t, got.Err)
		if n, err := mpreg.Get[int](got.Value, use); err != nil || n != want {
			t.Errorf("got %d, %v, want %d", n, err, want)
		}
	})
}

// TestRecomputeKeepsMaybeExecuted checks a command that may have run before its input was lost. If it
// is rejected after recomputation, the error must not claim that it was not executed.
func TestRecomputeKeepsMaybeExecuted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c *mpregtest.Cluster
		var uses atomic.Int64
		c = mpregtest.NewCluster(t, 3, mpregtest.Setup(func(i int, s *mpreg.Server) error {
			if i == 0 {
				return nil
			}
			return errors.Join(
				s.Register("make", mpreg.Func(text(lostResultSize), mpreg.Idempotent())),
				s.Register("use", mpreg.Func(func(ctx context.Context, _ string) {
					uses.Add(1)
					c.Node(i).Kill() // and the value that it was made from, if that is on the same node
					<-ctx.Done()
				}, mpreg.Idempotent())))
		}), mpregtest.ServerOptions(func(int) []mpreg.ServerOption {
			return []mpreg.ServerOption{mpreg.WithAuthorizer(func(_ context.Context, inv *mpreg.Invocation) error {
				if inv.Function == "use" && uses.Load() > 0 {
					return errors.New("not again")
				}
				return nil
			})}
		}))
		r := mpreg.NewRequest()
		r.Add("use", r.Add("make")).Named("u")
		_, err := c.Node(0).Server().Client().With(mpreg.Timeout(time.Minute)).Do(t.Context(), r)
		if e := nodetest.AsError(t, err); uses.Load() != 1 || e.Code != mpreg.PermissionDenied || e.Command != "u" || e.Executed != mpreg.ExecutedMaybe {
			t.Errorf("use ran %d times: %v", uses.Load(), e)
		}
	})
}

// TestRecomputeWithoutProvider loses a result that no remaining node can recompute. The error must not
// claim that the function was not executed, even if the call waits for a route until its
// deadline.
func TestRecomputeWithoutProvider(t *testing.T) {
	for _, opts := range [][]mpreg.CallOption{nil, {mpreg.WaitForRoute()}} {
		synctest.Test(t, func(t *testing.T) {
			var c *mpregtest.Cluster
			var makes atomic.Int64
			c = mpregtest.NewCluster(t, 4, mpregtest.Setup(func(i int, s *mpreg.Server) error {
				switch i {
				case 1:
					return s.Register("make", mpreg.Func(func() string { makes.Add(1); return text(lostResultSize)() }, mpreg.Idempotent()))
				case 2:
					return s.Register("kill", func(string) { c.Node(1).Kill() })
				case 3:
					return s.Register("use", func(_ any, s string) int { return len(s) })
				}
				return nil
			}))
			r := mpreg.NewRequest()
			m := r.Add("make").Named("m")
			r.Add("use", r.Add("kill", m), m).Named("u")
			client := c.Node(0).Server().Client().With(mpreg.Timeout(time.Minute))
			_, err := client.With(opts...).Do(t.Context(), r)
			if e := nodetest.AsError(t, err); makes.Load() != 1 || e.Command != "m" || e.Executed != mpreg.ExecutedYes {
				t.Errorf("waits: %t; make ran %d times: %v", opts != nil, makes.Load(), e)
			}
		})
	}
}

// TestLossIsNotForged checks that a function's error is returned unchanged. Its details
// cannot make the node recompute the input and rerun the command.
func TestLossIsNotForged(t *testing.T) {
	for _, code := range []mpreg.Code{2001, mpreg.Unavailable} {
		synctest.Test(t, func(t *testing.T) {
			var makes, pays atomic.Int64
			c := fetching(t, func() string { makes.Add(1); return text(lostResultSize)() }, func(string) error {
				pays.Add(1)
				return &mpreg.Error{Code: code, Message: "the bank is closed", Details: map[string]any{"lost_result": "m"}}
			}, nil, mpreg.Idempotent())
			r := mpreg.NewRequest()
			r.Add("use", r.Add("make").Named("m")).Named("u")
			_, err := c.Node(0).Server().Client().Do(t.Context(), r)
			if e := nodetest.AsError(t, err); pays.Load() != 1 || makes.Load() != 1 || e.Code != code || e.Command != "u" || e.Executed != mpreg.ExecutedYes {
				t.Errorf("it ran %d times, and its input was made %d times: %v", pays.Load(), makes.Load(), e)
			}
		})
	}
}
