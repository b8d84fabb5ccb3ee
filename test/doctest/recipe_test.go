package doctest_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// concurrently makes n calls, and returns a function that waits for them.
func concurrently(n int, call func(i int)) (wait func()) {
	var calls sync.WaitGroup
	for i := range n {
		calls.Go(func() { call(i) })
	}
	return calls.Wait
}

func TestRecipeLoadsOncePerKey(t *testing.T) {
	var loads atomic.Int64
	loading, finish := context.WithCancel(t.Context())
	defer finish()
	c := mpregtest.NewCluster(t, 3, mpregtest.Setup(func(_ int, s *mpreg.Server) error {
		registerPredict(s, func(name string) (*linearModel, error) {
			loads.Add(1)
			<-loading.Done()
			if name == "corrupt" {
				panic("bad header")
			}
			if name == "missing" {
				return nil, errors.New("no such model")
			}
			return &linearModel{slope: 2}, nil
		})
		return nil
	}))
	var started atomic.Int64
	var clients []*mpreg.Client
	for _, n := range c.Nodes() {
		clients = append(clients, n.Client())
		n.Server().Observe(func(_ context.Context, e mpreg.Event) {
			if e.Function == "predict" && e.NodeID == n.Server().ID() && started.Add(1) == 64 {
				finish()
			}
		}, mpreg.CommandStarted)
	}
	concurrently(64, func(i int) {
		if y, err := callPredict(clients[i%len(clients)], "churn", float64(i)); y != float64(2*i) || err != nil {
			t.Errorf("predict(%d) = %v, %v", i, y, err)
		}
	})()
	if n := loads.Swap(0); n != 1 {
		t.Errorf("64 calls through three nodes caused %d loads", n)
	}
	for want := range int64(2) {
		if _, err := callPredict(clients[0], "missing", 1); !errors.Is(err, mpreg.Failed) || loads.Load() != want+1 {
			t.Errorf("got %v after %d loads, want a failure after %d", err, loads.Load(), want+1)
		}
	}
	loads.Store(0)
	for want := range int64(2) {
		if _, err := callPredict(clients[0], "corrupt", 1); !errors.Is(err, mpreg.Internal) || loads.Load() != want+1 {
			t.Errorf("got %v after %d loads, want a panic after %d", err, loads.Load(), want+1)
		}
	}
}

func TestRecipeSingleFlight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 1)
		var runs atomic.Int64
		registerPrice(c.Node(0).Server(), func(ctx context.Context, item string) (int, error) {
			runs.Add(1)
			testkit.Pass(time.Second)
			switch item {
			case "unknown":
				return 0, errors.New("no such item")
			case "bug":
				panic("bug")
			}
			return 250, ctx.Err()
		})
		client := c.Client()
		price := func(item string, calls int, wantRuns int64) {
			t.Helper()
			concurrently(calls, func(int) {
				if cents, err := mpreg.Call[int](t.Context(), client, "price", item); (cents == 250 && err == nil) != (item == "tea") {
					t.Errorf("price(%s) = %d, %v", item, cents, err)
				}
			})()
			if n := runs.Swap(0); n != wantRuns {
				t.Errorf("%d calls of price(%s) caused %d runs, want %d", calls, item, n, wantRuns)
			}
		}
		if _, err := client.With(mpreg.Timeout(time.Millisecond)).Call(t.Context(), "price", "tea"); !errors.Is(err, mpreg.DeadlineExceeded) {
			t.Errorf("the impatient first caller got %v", err)
		}
		price("tea", 64, 1)
		price("tea", 1, 0)
		testkit.Pass(11 * time.Second)
		price("tea", 1, 1)
		for range 2 {
			price("unknown", 64, 1)
			price("bug", 64, 1)
		}
	})
}

func TestRecipeBatching(t *testing.T) {
	c := mpregtest.NewCluster(t, 1)
	s, client := c.Node(0).Server(), c.Client()
	sizes := make(chan int, 64)
	double := func(numbers []int) (doubled []int, _ error) {
		sizes <- len(numbers)
		for _, n := range numbers {
			doubled = append(doubled, 2*n)
		}
		return doubled, nil
	}
	s.MustRegister("double", batched(32, time.Hour, double))
	s.MustRegister("serial", mpreg.Func(batched(32, time.Millisecond, double), mpreg.MaxConcurrent(1)))
	for _, row := range []struct {
		fn    string
		calls int
		want  []int
	}{{"double", 64, []int{32, 32}}, {"serial", 3, []int{1, 1, 1}}} {
		concurrently(row.calls, func(i int) {
			if got, err := mpreg.Call[int](t.Context(), client, row.fn, i); got != 2*i || err != nil {
				t.Errorf("%s(%d) = %d, %v", row.fn, i, got, err)
			}
		})()
		var got []int
		for len(sizes) > 0 {
			got = append(got, <-sizes)
		}
		if !slices.Equal(got, row.want) {
			t.Errorf("%d calls of %s made batches of %v, want %v", row.calls, row.fn, got, row.want)
		}
	}
	short := batched(1, time.Hour, func([]int) ([]int, error) { return nil, nil })
	if _, err := short(1); fmt.Sprint(err) != "got 0 results for 1 arguments" {
		t.Errorf("a batch without results: %v", err)
	}
}
