package mpregprom_test

import (
	"strconv"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// TestFanOut checks that elements count as calls of their function, without series of their own, and that
// the coordinator counts missing shards.
func TestFanOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var nodes [2]*prometheus.Registry
		c := mpregtest.NewCluster(t, len(nodes), mpregtest.Setup(func(i int, s *mpreg.Server) error {
			nodes[i] = register(t, s)
			return s.Register("size", func() int { return i }, "shard=a"+strconv.Itoa(i), "shard=b"+strconv.Itoa(i))
		}))
		r := mpreg.NewRequest()
		r.Add("size").AtEach("shard=*").Optional(0, 0)
		list := r.Add("echo", make([]int, 300))
		r.Add("echo", list.Each())
		r.Add("missing", list.Each()).Optional(0, nil)
		check := func(node int, prefix string, want ...string) {
			t.Helper()
			synctest.Wait()
			if diff := cmp.Diff(want, read(t, nodes[node], prefix), cmpopts.EquateEmpty()); diff != "" {
				t.Errorf("node %d (-want +got):\n%s", node, diff)
			}
		}
		_, err := c.Node(0).Client().Do(t.Context(), r)
		testkit.Must(t, err)
		check(0, "calls_total", "calls_total{echo ok local} 301", "calls_total{size ok forwarded} 2", "calls_total{size ok local} 2",
			"calls_total{unknown not_found local} 300")
		check(1, "calls_total", "calls_total{size ok remote} 2")
		check(0, "missing_shards")

		c.Node(1).Kill()
		c.WaitConverged()
		for range 3 {
			_, err = c.Node(0).Client().Do(t.Context(), r)
			testkit.Must(t, err)
		}
		check(0, "missing_shards", "missing_shards_total 6")
	})
}
