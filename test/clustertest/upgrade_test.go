package clustertest_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpregtest"
)

// The versions of search all have the same signature text.

func searchV1() any {
	type Filter struct{ Year int }
	type Options struct {
		Limit  int
		Filter Filter
	}
	return func(string, Options) int { return 1 }
}

func searchV2() any {
	type Filter struct{ Year string }
	type Options struct {
		Limit  float64
		Filter Filter
		Lang   string
	}
	return func(string, Options) int { return 2 }
}

// searchWith returns a version of search whose only keyword has the type T.
func searchWith[T any]() any { return func(string, struct{ Limit T }) int { return 0 } }

// upgrading is a cluster whose nodes offer the given versions of search; nil is none.
type upgrading struct {
	*mpregtest.Cluster
	attempts atomic.Int64
}

func newUpgrading(t *testing.T, versions ...any) *upgrading {
	u := new(upgrading)
	count := func(next mpreg.Invoker) mpreg.Invoker {
		return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
			if inv.Function == "search" {
				u.attempts.Add(1)
			}
			return next(ctx, inv)
		}
	}
	u.Cluster = mpregtest.NewCluster(t, len(versions), mpregtest.Setup(func(i int, s *mpreg.Server) error {
		if versions[i] == nil {
			return nil
		}
		return s.Register("search", versions[i])
	}), mpregtest.ServerOptions(func(int) []mpreg.ServerOption {
		return []mpreg.ServerOption{mpreg.WithLogger(testkit.Quiet), mpreg.WithInterceptors(count)}
	}))
	return u
}

// searchCallers are the ways to call search.
var searchCallers = map[string]func(context.Context, *mpreg.Client, any) (int, error){
	"call": func(ctx context.Context, c *mpreg.Client, options any) (int, error) {
		return mpreg.Call[int](ctx, c, "search", "go", options)
	},
	"stream": func(ctx context.Context, c *mpreg.Client, options any) (version int, err error) {
		for version, err = range mpreg.Stream[int](ctx, c, "search", "go", options) {
			continue
		}
		return version, err
	},
	"graph": func(ctx context.Context, c *mpreg.Client, options any) (int, error) {
		r := mpreg.NewRequest()
		search := r.Add("search", r.Add("echo", "go"), options)
		response, err := c.Do(ctx, r)
		if err != nil {
			return 0, err
		}
		return mpreg.Get[int](response, search)
	},
}

// TestNewArgumentsReachUpgradedNode: however many old nodes there are, only one of them is tried.
func TestNewArgumentsReachUpgradedNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old := searchV1()
		u := newUpgrading(t, nil, old, old, old, old, old, old, searchV2())
		for entry := range 2 {
			client := u.Node(entry).Client()
			for how, call := range searchCallers {
				for what, options := range map[string]any{
					"new keyword":       mpreg.Kwargs{"Lang": "en"},
					"only a new field":  map[string]any{"Lang": "en"},
					"field type":        map[string]any{"Limit": 1.5},
					"nested field type": mpreg.Kwargs{"Filter": map[string]any{"Year": "2020"}},
				} {
					for range 3 {
						u.attempts.Store(0)
						if got, err := call(t.Context(), client, options); got != 2 || err != nil || u.attempts.Load() > 2 {
							t.Fatalf("node %d, %s, %s: version %d after %d attempts, %v", entry, how, what, got, u.attempts.Load(), err)
						}
					}
				}
			}
		}
	})
}

// TestEveryVersionIsTried: rejected arguments do not use up the attempts meant for failing nodes.
func TestEveryVersionIsTried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		u := newUpgrading(t, searchWith[int](), searchWith[int8](), searchWith[bool](), searchWith[uint](), searchV1(), searchV2())
		client := u.Node(0).Client()
		for range 30 {
			if got, err := mpreg.Call[int](t.Context(), client, "search", "go", mpreg.Kwargs{"Lang": "en"}); got != 2 || err != nil {
				t.Fatalf("got %d, %v; want 2", got, err)
			}
		}
	})
}

// TestBadArgumentsAreCheap: arguments that no node accepts cost one attempt per version. They
// use no retry budget, and do not drive calls away from the node that rejected them.
func TestBadArgumentsAreCheap(t *testing.T) {
	for versions, last := range map[int64]any{1: searchV1(), 2: searchV2()} {
		t.Run(fmt.Sprint("versions=", versions), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				u := newUpgrading(t, searchV1(), searchV1(), searchV1(), last)
				client := u.Node(0).Server().Client()
				search := func(keyword string) error {
					_, err := client.Call(t.Context(), "search", "go", mpreg.Kwargs{keyword: 1})
					return err
				}
				for range 20 { // measures the nodes
					testkit.Must(t, search("Limit"))
				}
				u.attempts.Store(0)
				for range 50 {
					if err := search("Limt"); !errors.Is(err, mpreg.InvalidArgument) || nodetest.AsError(t, err).Executed != mpreg.ExecutedNo {
						t.Fatal(err)
					}
				}
				if n := u.attempts.Load(); n != 50*versions {
					t.Errorf("%d attempts for 50 calls", n)
				}
				if left := nodetest.Status(t, u.Node(0).Server()).RetryBudget; left != 100 {
					t.Errorf("%d retries are left, want 100", left)
				}
				if got, err := mpreg.Call[int](t.Context(), client, "search", "go"); got != 1 || err != nil {
					t.Errorf("got version %d, %v, want the coordinator's", got, err)
				}
			})
		})
	}
}
