package clustertest_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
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

func numbers(n int) []int {
	list := make([]int, n)
	for i := range list {
		list[i] = i
	}
	return list
}

// mapCluster returns a cluster whose first node only coordinates. The others have "numbers", and the
// functions that setup registers.
func mapCluster(t *testing.T, n int, config func(*mpreg.Config), setup func(i int, s *mpreg.Server)) *mpregtest.Cluster {
	return mpregtest.NewCluster(t, n, mpregtest.Config(func(_ int, cfg *mpreg.Config) { config(cfg) }),
		mpregtest.Setup(func(i int, s *mpreg.Server) error {
			if i == 0 {
				return nil
			}
			setup(i, s)
			return s.Register("numbers", numbers)
		}))
}

// TestMapIsLazy: elements start under MaxParallel, even if it is 1, and a large list does not pull them all
// to the node that produced it.
func TestMapIsLazy(t *testing.T) {
	for _, limit := range []int32{1, 8} {
		synctest.Test(t, func(t *testing.T) {
			var running, peak atomic.Int32
			var ran [3]atomic.Int32
			c := mapCluster(t, 3, func(cfg *mpreg.Config) { cfg.MaxParallel, cfg.KeepBytes = int(limit), 64 }, func(i int, s *mpreg.Server) {
				s.MustRegister("negate", func(x int) int {
					ran[i].Add(1)
					if n := running.Add(1); n > peak.Load() {
						peak.Store(n)
					}
					testkit.Pass(time.Duration(1000+x) * time.Microsecond)
					running.Add(-1)
					return -x
				})
			})
			r := mpreg.NewRequest()
			twice := r.Add("negate", r.Add("negate", r.Add("numbers", 200).Each()).Each())
			resp, err := c.Node(0).Client().Do(t.Context(), r)
			testkit.Must(t, err)
			if got, _ := mpreg.Get[[]int](resp, twice); !slices.Equal(got, numbers(200)) {
				t.Errorf("got %v", got)
			}
			if peak.Load() != limit || limit > 1 && min(ran[1].Load(), ran[2].Load()) == 0 {
				t.Errorf("MaxParallel %d: %d ran at once; the nodes ran %d and %d", limit, peak.Load(), ran[1].Load(), ran[2].Load())
			}
		})
	}
}

// TestMapFailure: the first failure names its element, stops the rest, and does not claim that nothing ran.
func TestMapFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var calls atomic.Int32
		c := mapCluster(t, 2, func(cfg *mpreg.Config) { cfg.MaxParallel = 1 }, func(_ int, s *mpreg.Server) {
			s.MustRegister("count", func(int) int32 { return calls.Add(1) })
		})
		for _, row := range []struct {
			list     any
			command  string
			executed mpreg.Executed
			calls    int32
		}{
			{[]any{1, 2, "three", 4}, "count[2]", mpreg.ExecutedYes, 2},
			{[]any{"one", 2}, "count[0]", mpreg.ExecutedNo, 0},
			{map[string]int{"0": 1}, "count", mpreg.ExecutedNo, 0},
			{"AQID", "count", mpreg.ExecutedNo, 0},
		} {
			calls.Store(0)
			r := mpreg.NewRequest()
			r.Add("count", r.Add("echo", row.list).Each())
			_, err := c.Node(0).Client().Do(t.Context(), r)
			e := nodetest.AsError(t, err)
			if e.Code != mpreg.InvalidArgument || e.Command != row.command || e.Executed != row.executed || calls.Load() != row.calls {
				t.Errorf("%v: %v after %d calls", row.list, e, calls.Load())
			}
		}
	})
}

// TestMapLimits: too many elements fail before any runs, and a list that grows too large fails long before
// all have.
func TestMapLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var calls atomic.Int32
		c := mapCluster(t, 2, func(cfg *mpreg.Config) { cfg.MaxMessageBytes, cfg.MaxParallel = 2<<20, 4 }, func(_ int, s *mpreg.Server) {
			s.MustRegister("page", func(int) string { calls.Add(1); return strings.Repeat("x", 50<<10) })
			s.MustRegister("merge", func(pages []string) int { return len(pages) })
		})
		for _, row := range []struct {
			elements int
			merged   bool
			limit    string
			maxCalls int32
		}{
			{250_001, false, "elements", 0},
			{1000, false, "message_bytes", 50},
			{1000, true, "result_bytes", 170},
			{100, true, "", 100}, // 5 MB, though no single result is large
		} {
			calls.Store(0)
			r := mpreg.NewRequest()
			if pages := r.Add("page", r.Add("numbers", row.elements).Each()); row.merged {
				r.Add("merge", pages)
			}
			resp, err := c.Node(0).Client().Do(t.Context(), r)
			synctest.Wait()
			if row.limit == "" {
				if testkit.Must(t, err); resp.Results["merge"].String() != "100" {
					t.Errorf("merged %v pages", resp.Results["merge"])
				}
			} else if e := nodetest.AsError(t, err); e.Code != mpreg.ResourceExhausted || e.Details["limit"] != row.limit || calls.Load() > row.maxCalls {
				t.Errorf("%+v: %v after %d calls", row, e, calls.Load())
			}
		}
	})
}

// TestMapRecomputesLostElements: when a node dies with some of a map's large results, only those run again,
// and only if the function is idempotent. The results of a draining node are not lost.
func TestMapRecomputesLostElements(t *testing.T) {
	for name, row := range map[string]struct{ idempotent, drains bool }{"idempotent": {true, false}, "not idempotent": {}, "drain": {false, true}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const elements = 20
				var ran [3]atomic.Int32
				gate := make(chan struct{})
				c := mapCluster(t, 3, func(cfg *mpreg.Config) { cfg.KeepBytes = 100 }, func(i int, s *mpreg.Server) {
					var page any = func(x int) []int { ran[i].Add(1); return slices.Repeat([]int{x}, 100) }
					if row.idempotent {
						page = mpreg.Func(page, mpreg.Idempotent())
					}
					s.MustRegister("page", page)
					if i == 1 {
						s.MustRegister("gate", func(context.Context) { <-gate })
						s.MustRegister("last", func(page []int, _ any) int { return page[99] })
					}
				})
				r := mpreg.NewRequest()
				list := r.Add("numbers", elements)
				pages := r.Add("page", list.Each()).Key(list.Each())
				last := r.Add("last", pages.Each(), r.Add("gate"))
				done := testkit.Later(func() (*mpreg.Response, error) { return c.Node(0).Client().Do(t.Context(), r) })
				testkit.Pass(time.Second)
				if ran[2].Load() == 0 || ran[1].Load()+ran[2].Load() != elements {
					t.Fatalf("the nodes ran %d and %d elements", ran[1].Load(), ran[2].Load())
				}
				wantRuns := int32(elements)
				if row.drains {
					wantRuns = ran[1].Load()
					testkit.Must(t, c.Node(2).Stop())
				} else {
					c.Node(2).Kill()
				}
				c.WaitConverged()
				close(gate)
				outcome := <-done
				if !row.idempotent && !row.drains {
					if e := nodetest.AsError(t, outcome.Err); e.Code != mpreg.Unavailable || !strings.HasPrefix(fmt.Sprint(e.Details["lost_result"]), "page[") {
						t.Errorf("got %v, want unavailable and the prefix %q", outcome.Err, "page[")
					}
					return
				}
				testkit.Must(t, outcome.Err)
				if got, _ := mpreg.Get[[]int](outcome.Value, last); !slices.Equal(got, numbers(elements)) || ran[1].Load() != wantRuns {
					t.Errorf("got %v; the surviving node ran %d elements, want %d", got, ran[1].Load(), wantRuns)
				}
			})
		})
	}
}

// TestMapWithManyFailures: the errors of an optional map do not make its response too large.
func TestMapWithManyFailures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mapCluster(t, 2, func(cfg *mpreg.Config) { cfg.MaxMessageBytes = 1 << 20 }, func(_ int, s *mpreg.Server) {
			s.MustRegister("fail", func(int) error { return errors.New(strings.Repeat("x", 2000)) })
		})
		r := mpreg.NewRequest()
		all := r.Add("fail", r.Add("numbers", 1000).Each()).Optional(0, nil)
		resp, err := c.Node(0).Client().Do(t.Context(), r)
		testkit.Must(t, err)
		if n := len(resp.Missing(all)); n != 1000 {
			t.Fatalf("%d elements are missing", n)
		}
		if first, last := resp.LeftOut[0].Err, resp.LeftOut[999].Err; len(first.Message) != 2000 ||
			last.Code != mpreg.Failed || last.Executed != mpreg.ExecutedYes {
			t.Errorf("the first error is %.80v, the last %.80v", first, last)
		}
	})
}

// TestMapSurvivesLossOfZone: elements that are lost on one node of their preferred zone and then on the other
// still move to another zone, although they are more than the retry budget.
func TestMapSurvivesLossOfZone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mapCluster(t, 4, func(*mpreg.Config) {}, func(i int, s *mpreg.Server) {
			testkit.Must(t, s.SetResources([]string{1: "zone=a", 2: "zone=a", 3: "zone=b"}[i]))
			s.MustRegister("slow", mpreg.Func(func(x int) int { testkit.Pass(time.Second); return x }, mpreg.Idempotent()))
		})
		r := mpreg.NewRequest()
		all := r.Add("slow", r.Add("numbers", 256).Each()).Prefer("zone=a")
		done := testkit.Later(func() (*mpreg.Response, error) { return c.Node(0).Client().Do(t.Context(), r) })
		for _, node := range c.Nodes()[1:3] {
			testkit.Pass(300 * time.Millisecond)
			node.Kill()
		}
		outcome := <-done
		testkit.Must(t, outcome.Err)
		if got, _ := mpreg.Get[[]int](outcome.Value, all); !slices.Equal(got, numbers(256)) {
			t.Errorf("got %v", got)
		}
	})
}
