package clustertest_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpregtest"
)

// mixed is a cluster in which nodes 1 to 3 offer f, as during a rolling update that makes f
// idempotent: node 2 has not said that f may run twice. The first run of a call goes wrong.
type mixed struct {
	*mpregtest.Cluster
	mu   sync.Mutex
	runs []int // the nodes that ran f for the present call
}

// newMixed returns a cluster where f returns the number of its node. The first run of a call at
// node 1 or 3 is what first does.
func newMixed(t *testing.T, first func(ctx context.Context, c *mixed, node int) string) *mixed {
	c := new(mixed)
	c.Cluster = mpregtest.NewCluster(t, 4, mpregtest.Setup(func(i int, s *mpreg.Server) error {
		var opts []mpreg.FuncOption
		switch i {
		case 0:
			return nil
		case 1, 3:
			opts = append(opts, mpreg.Idempotent())
		}
		return s.Register("f", mpreg.Func(func(ctx context.Context) string {
			c.mu.Lock()
			c.runs = append(c.runs, i)
			begun := len(c.runs)
			c.mu.Unlock()
			if begun > 1 || i == 2 {
				return text(lostResultSize)()
			}
			return first(ctx, c, i)
		}, opts...))
	}))
	return c
}

// firstAtIdempotent makes calls until the first run of one is at a node where f may run twice. The
// second run must then be at the other such node.
func (c *mixed) firstAtIdempotent(t *testing.T, call func() error) {
	t.Helper()
	for {
		c.mu.Lock()
		c.runs = nil
		c.mu.Unlock()
		err := call()
		c.mu.Lock()
		runs := c.runs
		c.mu.Unlock()
		if cmp.Equal(runs, []int{2}) {
			testkit.Must(t, err)
			continue
		}
		if err != nil || !cmp.Equal(runs, []int{1, 3}) && !cmp.Equal(runs, []int{3, 1}) {
			t.Errorf("f ran at the nodes %v, and may run twice at 1 and 3 only: %v", runs, err)
		}
		return
	}
}

// TestSecondRunOnlyWhereIdempotent: a call that may have run runs again only at a node that has
// said that this does no harm, whatever the node of the first run has said.
func TestSecondRunOnlyWhereIdempotent(t *testing.T) {
	for range 10 { // which of the other two nodes would be next is chance
		t.Run("the node of a call is lost", func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newMixed(t, func(ctx context.Context, c *mixed, node int) string {
					go c.Node(node).Kill()
					<-ctx.Done()
					return ""
				})
				c.firstAtIdempotent(t, func() error {
					_, err := c.Node(0).Client().Call(t.Context(), "f")
					return err
				})
			})
		})
		t.Run("a call is slow", func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newMixed(t, func(ctx context.Context, _ *mixed, _ int) string { <-ctx.Done(); return "" })
				client := c.Node(0).Client(mpreg.Hedge(10 * time.Millisecond))
				c.firstAtIdempotent(t, func() error {
					_, err := client.Call(t.Context(), "f")
					return err
				})
			})
		})
		t.Run("a result is lost", func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newMixed(t, func(context.Context, *mixed, int) string { return text(lostResultSize)() })
				testkit.Must(t, errors.Join(
					c.Node(0).Server().Register("kill", func() {
						testkit.Pass(time.Second) // until f has run
						c.mu.Lock()
						node := c.runs[0]
						c.mu.Unlock()
						if node != 2 {
							c.Node(node).Kill()
						}
					}),
					c.Node(0).Server().Register("use", func(s string, _ any) int { return len(s) })))
				c.firstAtIdempotent(t, func() error {
					r := mpreg.NewRequest()
					r.Add("use", r.Add("f"), r.Add("kill"))
					_, err := c.Node(0).Client().Do(t.Context(), r)
					return err
				})
			})
		})
	}
}

// TestNoSecondRunWithoutIdempotent: if only nodes are left that have not said that a function may
// run twice, a lost result is not made again, and the error says why.
func TestNoSecondRunWithoutIdempotent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMixed(t, func(context.Context, *mixed, int) string { return text(lostResultSize)() })
		c.Node(3).Kill()
		testkit.Must(t, errors.Join(
			c.Node(0).Server().Register("kill", func() { testkit.Pass(time.Second); c.Node(1).Kill(); testkit.Pass(10 * time.Second) }),
			c.Node(0).Server().Register("use", func(s string, _ any) int { return len(s) })))
		c.WaitConverged()
		for {
			r := mpreg.NewRequest()
			r.Add("use", r.Add("f").Named("made"), r.Add("kill"))
			_, err := c.Node(0).Client().Do(t.Context(), r)
			if c.runs[0] == 2 {
				testkit.Must(t, err)
				c.Node(1).Restart()
				c.WaitConverged()
				c.runs = nil
				continue
			}
			e := nodetest.AsError(t, err)
			if len(c.runs) != 1 || e.Code != mpreg.Unavailable || e.Executed != mpreg.ExecutedYes ||
				!strings.Contains(e.Message, `no remaining node provides function "f" without locs as idempotent`) {
				t.Errorf("f ran at %v: %v", c.runs, e)
			}
			return
		}
	})
}
