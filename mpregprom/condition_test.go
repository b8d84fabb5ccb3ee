package mpregprom_test

import (
	"errors"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpregprom"
	"github.com/mpreg/mpreg/mpregtest"
)

// TestCondition: the metrics follow what happens to a node.
func TestCondition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leave := make(chan struct{})
		var metrics [3]*prometheus.Registry
		c := mpregtest.NewCluster(t, len(metrics), mpregtest.Setup(func(i int, s *mpreg.Server) error {
			metrics[i] = register(t, s, mpregprom.MaxFunctions(1))
			wait := func(long bool) {
				if long {
					<-leave
				}
			}
			return errors.Join(s.Register("a", wait, s.Name()), s.Register("b", wait, s.Name()), s.Register("c", wait, s.Name()))
		}))
		client := c.ClientOf([]int{0}).With(mpreg.At("node-0"), mpreg.Timeout(time.Second))
		_, err := client.Call(t.Context(), "a", false)
		testkit.Must(t, err)
		for _, name := range []string{"a", "b", "c"} {
			if _, err := client.Call(t.Context(), name, true); !errors.Is(err, mpreg.DeadlineExceeded) {
				t.Fatal(err)
			}
		}
		c.Node(2).Kill()
		c.WaitConverged()
		testkit.Pass(2 * time.Second)
		var got []string
		for _, line := range read(t, metrics[0], "") {
			if !strings.Contains(line, "_bytes") && !strings.Contains(line, "_seconds") && !strings.HasPrefix(line, "call") && !strings.Contains(line, "info{") {
				got = append(got, line)
			}
		}
		want := []string{
			"function_locs_hash{a} 1.693789385e+09",
			"ignoring_calls{a} 1", "ignoring_calls{other} 2", "links{client} 1", "links{node} 1",
			"lost_providers{a died} 1", "lost_providers{other died} 2", "member_recent_crashes{node-2} 1", "members{alive} 2", "members{dead} 1",
			"ready 1", "requests_in_flight 3", "retry_budget 100", "running_calls{a} 1", "running_calls{other} 2",
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("(-want +got):\n%s", diff)
		}
		close(leave)
	})
}

// TestInfo checks that mpreg_info appears once the node is configured.
func TestInfo(t *testing.T) {
	if got := read(t, register(t, mpreg.Default()), ""); got != nil {
		t.Errorf("before the default server serves: %q", got)
	}
	s := nodetest.Serve(t, mpreg.Config{Name: "a", ClusterID: "blue"})
	version := "(devel)"
	if v := os.Getenv("MPREG_TEST_VERSION"); v != "" { // in test/integrations, mpreg is a dependency
		version = v
	}
	metrics := register(t, s)
	expectLines(t, metrics, "info", "info{blue a "+s.ID()+" "+version+"} 1")
	expectLines(t, metrics, "build_info", "build_info{"+s.Status().Version+"} 1")
}

// TestCrashingNode checks that the crashes of a node add up in one series, though its default name changes.
func TestCrashingNode(t *testing.T) {
	host, err := os.Hostname()
	testkit.Must(t, err)
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 3, mpregtest.Config(func(_ int, cfg *mpreg.Config) { cfg.Name = "" }))
		metrics := register(t, c.Node(0).Server())
		for range 3 {
			c.Node(2).Kill()
			c.WaitConverged()
			c.Node(2).Restart()
			c.WaitConverged()
		}
		expectLines(t, metrics, "member_recent_crashes", "member_recent_crashes{"+host+"} 3")
		testkit.Pass(11 * time.Minute)
		expectLines(t, metrics, "member_recent_crashes")
	})
}
