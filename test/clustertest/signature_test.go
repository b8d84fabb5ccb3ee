package clustertest_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpregtest"
)

type (
	order struct {
		Item string `json:"item"`
	}
	basket struct {
		Items []string `json:"items"`
	}
)

// TestSignaturesChangeNodeByNode: while a new version of a function is rolled out, callers of
// both versions are served. If the signatures tell where a call fits, it goes there at once.
// Otherwise a node that refuses its arguments costs one more attempt.
func TestSignaturesChangeNodeByNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var refusals atomic.Int64
		c := mpregtest.NewCluster(t, 3, mpregtest.Setup(func(i int, s *mpreg.Server) error {
			switch i {
			case 1:
				testkit.Must(t, s.Register("price", func(string) int { return 1 }))
				return s.Register("buy", func(o order) string { return o.Item })
			case 2:
				testkit.Must(t, s.Register("price", func(string, int) int { return 2 }))
				return s.Register("buy", func(b basket) string { return b.Items[0] })
			}
			return nil
		}), mpregtest.ServerOptions(func(int) []mpreg.ServerOption {
			return []mpreg.ServerOption{mpreg.WithObserver(func(_ context.Context, e mpreg.Event) {
				if e.Kind == mpreg.CommandFinished && e.Err != nil {
					refusals.Add(1)
				}
			})}
		}))
		client := c.Node(0).Server().Client()
		for range 50 {
			for want, args := range map[int][]any{1: {"x"}, 2: {"x", 3}} {
				if got, err := mpreg.Call[int](t.Context(), client, "price", args...); got != want || err != nil {
					t.Fatalf("price: got %d, %v, want %d", got, err, want)
				}
			}
		}
		if n := refusals.Load(); n != 0 {
			t.Errorf("%d calls went where they don't fit", n)
		}
		for range 50 {
			for _, arg := range []any{order{"x"}, basket{[]string{"x"}}} {
				if got, err := mpreg.Call[string](t.Context(), client, "buy", arg); got != "x" || err != nil {
					t.Fatalf("buy %v: got %q, %v", arg, got, err)
				}
			}
		}
		if _, err := client.Call(t.Context(), "buy", 1); nodetest.AsError(t, err).Code != mpreg.InvalidArgument {
			t.Errorf("no node takes the arguments: %v", err)
		}
	})
}

// TestFewestLocsWinAmongSignatures checks that another signature does not bring back a candidate that
// routing has ruled out.
func TestFewestLocsWinAmongSignatures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 3, mpregtest.Setup(func(i int, s *mpreg.Server) error {
			switch i {
			case 0:
				return s.Register("where", func(int) int { return i })
			case 1:
				return s.Register("where", func(int64) int { return i }, "gpu")
			}
			return s.Register("where", func(float64) int { return i }, "gpu")
		}))
		for range 200 {
			if got, err := mpreg.Call[int](t.Context(), c.Node(0).Server().Client(), "where", 1); got != 0 || err != nil {
				t.Fatalf("ran on node %d, %v; want node 0", got, err)
			}
		}
	})
}
