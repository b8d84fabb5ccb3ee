package mpregprom_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregprom"
	"github.com/mpreg/mpreg/mpregtest"
)

func expectLines(t *testing.T, from prometheus.Gatherer, prefix string, want ...string) {
	t.Helper()
	if diff := cmp.Diff(want, read(t, from, prefix), cmpopts.EquateEmpty()); diff != "" {
		t.Errorf("%s (-want +got):\n%s", prefix, diff)
	}
}

// TestDeadShard: a node that never ran a function reports its lost shards by name, until they are back.
func TestDeadShard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var metrics *prometheus.Registry
		c := mpregtest.NewCluster(t, 3, mpregtest.Setup(func(i int, s *mpreg.Server) error {
			if i == 0 {
				metrics = register(t, s)
				return nil
			}
			search := func() int { return i }
			return errors.Join(s.Register("search", search, fmt.Sprint("shard=", i)), s.Register("search", search, fmt.Sprint("shard=", i+2)))
		}))
		c.Node(2).Kill()
		c.WaitConverged()
		expectLines(t, metrics, "lost_providers", "lost_providers{search died} 2")
		expectLines(t, metrics, "members_restarted")

		client := c.ClientOf([]int{0})
		for range 3 {
			if _, err := client.With(mpreg.At("shard=2")).Call(t.Context(), "search"); !errors.Is(err, mpreg.Unavailable) {
				t.Fatal(err)
			}
		}
		r := mpreg.NewRequest()
		r.Add("search").At("shard=4").Optional(0, nil)
		_, err := client.Do(t.Context(), r)
		testkit.Must(t, err)
		expectLines(t, metrics, "call_errors_total", "call_errors_total{search unroutable} 4")
		expectLines(t, metrics, "partial_calls_total", "partial_calls_total{search} 1")

		c.Node(2).Restart()
		c.WaitConverged()
		expectLines(t, metrics, "lost_providers")
		expectLines(t, metrics, "members", "members{alive} 3", "members{dead} 1", "members_restarted 1")
	})
}

func TestCallErrors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var metrics *prometheus.Registry
		c := mpregtest.NewCluster(t, 1, mpregtest.Setup(func(_ int, s *mpreg.Server) error {
			metrics = register(t, s, mpregprom.MaxFunctions(2))
			fail := func() error { return errors.New("out of paper") }
			hang := mpreg.Func(func(ctx context.Context) error {
				<-ctx.Done()
				return ctx.Err()
			}, mpreg.MaxConcurrent(1), mpreg.MaxQueued(-1))
			return errors.Join(s.Register("idle", fail), s.Register("print", fail), s.Register("scan", fail), s.Register("hang", hang))
		}))
		client := c.Client()
		hung := testkit.Later(func() (mpreg.Value, error) { return client.With(mpreg.Timeout(time.Minute)).Call(t.Context(), "hang") })
		testkit.Pass(30 * time.Second)
		expectLines(t, metrics, "running_calls", "running_calls{hang} 1")
		expectLines(t, metrics, "oldest_call_seconds", "oldest_call_seconds{hang} 30")
		if _, err := client.Call(t.Context(), "hang"); !errors.Is(err, mpreg.ResourceExhausted) {
			t.Fatal(err)
		}
		<-hung
		for _, name := range []string{"print", "scan", "typo", "typo", "another typo"} {
			synctest.Wait()
			_, _ = client.Call(t.Context(), name)
		}
		for range 2 { // the second time, the node has forgotten the unknown names
			expectLines(t, metrics, "call_errors_total",
				"call_errors_total{hang rejected} 1", "call_errors_total{hang timed_out} 1", "call_errors_total{other failed} 1",
				"call_errors_total{print failed} 1", "call_errors_total{unknown unroutable} 3")
			testkit.Pass(time.Hour)
		}
	})
}
