package clustertest_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpregtest"
)

// hostsRows has each node offer the rows of its own dataset.
func hostsRows(_ int, s *mpreg.Server) error {
	return s.Register("rows", func(ctx context.Context) string { return mpreg.InfoFromContext(ctx).Node }, s.Name()+"-data")
}

func TestKilledNodeIsOutOfTheRoutes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 3, mpregtest.Setup(hostsRows))
		client := c.Node(0).Client()
		there := client.With(mpreg.At("node-2-data"))
		if got, err := mpreg.Call[string](t.Context(), there, "rows"); err != nil || got != "node-2" {
			t.Fatalf("got %q, %v; want %q", got, err, "node-2")
		}
		c.Node(2).Kill()
		synctest.Wait() // no time passes: the node may be known to be dead by now, or calls get no answer
		if _, err := there.Call(t.Context(), "rows"); !errors.Is(err, mpreg.Unavailable) && !errors.Is(err, mpreg.NotFound) || nodetest.AsError(t, err).Executed != mpreg.ExecutedNo {
			t.Errorf("a killed node's data: %v", err)
		}
		testkit.Pass(200 * time.Millisecond)
		if _, err := there.Call(t.Context(), "rows"); !errors.Is(err, mpreg.Unavailable) {
			t.Errorf("a dead node's data: %v", err)
		}
		c.Node(2).Restart()
		c.WaitConverged()
		if got, err := mpreg.Call[string](t.Context(), there, "rows"); err != nil || got != "node-2" {
			t.Errorf("after its restart: %q, %v", got, err)
		}
	})
}

// TestCoordinatorKilled: the coordinator is killed in the middle of a graph.
// With an idempotent view the request is made again at the next node. Otherwise
// its caller learns that it may have run.
func TestCoordinatorKilled(t *testing.T) {
	for _, idempotent := range []bool{false, true} {
		t.Run(fmt.Sprint("idempotent ", idempotent), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var runs atomic.Int64
				started := make(chan int, 4)
				c := mpregtest.NewCluster(t, 2, mpregtest.Setup(func(i int, s *mpreg.Server) error {
					return s.Register("work", func(ctx context.Context, n int) (int, error) {
						first := runs.Add(1) == 1
						started <- i
						if first {
							<-ctx.Done()
							return 0, ctx.Err()
						}
						return n + 1, nil
					})
				}))
				client := c.ClientOf([]int{0, 1})
				if idempotent {
					client = client.With(mpreg.Idempotent())
				}
				r := mpreg.NewRequest()
				last := r.Add("work", r.Add("echo", 1))
				call := testkit.Later(func() (*mpreg.Response, error) { return client.Do(context.Background(), r) })
				<-started
				c.Node(0).Kill()
				got := <-call
				if !idempotent {
					e := nodetest.AsError(t, got.Err)
					if e.Code != mpreg.Unavailable || e.Executed != mpreg.ExecutedMaybe || e.Details["attempts"] != nil || runs.Load() != 1 {
						t.Errorf("got %#v after %d runs", e, runs.Load())
					}
					return
				}
				testkit.Must(t, got.Err)
				if n, err := mpreg.Get[int](got.Value, last); err != nil || n != 2 || runs.Load() != 2 {
					t.Errorf("got %d, %v after %d runs", n, err, runs.Load())
				}
			})
		})
	}
}
