package mpreg_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// TestActivity: each node counts what ran on it, and not what it passed on.
func TestActivity(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 2, mpregtest.Setup(func(i int, s *mpreg.Server) error {
			if i == 0 {
				return nil
			}
			return s.Register("rest", func(ms int) error {
				testkit.Pass(time.Duration(ms) * time.Millisecond)
				if ms > 5 {
					return mpreg.Errorf(4001, "too long")
				}
				return nil
			})
		}))
		client := c.Node(0).Client()
		activity := func(node int) []mpreg.Activity {
			t.Helper()
			list, err := mpreg.Call[[]mpreg.Activity](t.Context(), client.With(mpreg.OnNode(c.Node(node).Name())), "mpreg.activity")
			testkit.Must(t, err)
			return list
		}
		for _, ms := range []int{0, 1, 1, 5, 8} { // 1 ms is more than 2⁹ µs, 5 ms more than 2¹², 8 ms less than 2¹³
			_, _ = client.Call(t.Context(), "rest", ms)
		}
		_, _ = client.Call(t.Context(), "nonsense")
		took := make([]int64, 14)
		took[0], took[10], took[13] = 1, 2, 2
		if diff := cmp.Diff([]mpreg.Activity{{Name: "rest", Locs: []string{}, Failed: 1, Took: took}}, activity(1)); diff != "" {
			t.Errorf("the node that ran the calls (-want +got):\n%s", diff)
		}
		if list := activity(0); len(list) > 0 {
			t.Errorf("the node that passed the calls on: %v", list)
		}
	})
}
