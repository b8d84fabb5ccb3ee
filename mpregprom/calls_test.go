package mpregprom_test

import (
	"errors"
	"fmt"
	"slices"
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

// TestRoles checks that each node on a call's path counts it with the right role.
func TestRoles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var nodes [3]*prometheus.Registry
		c := mpregtest.NewCluster(t, len(nodes), mpregtest.Setup(func(i int, s *mpreg.Server) error {
			nodes[i] = register(t, s)
			if i < 2 {
				return nil
			}
			return s.Register("double", func(x string) string { testkit.Pass(time.Second); return x + x })
		}))
		call := func(by int) {
			t.Helper()
			if v, err := c.Node(by).Client().Call(t.Context(), "double", "ab"); err != nil || v.String() != `"abab"` {
				t.Fatal(v, err)
			}
		}
		check := func(node int, want ...string) {
			t.Helper()
			synctest.Wait()
			if diff := cmp.Diff(want, read(t, nodes[node], "call_")); diff != "" {
				t.Errorf("node %d (-want +got):\n%s", node, diff)
			}
		}
		figures := func(role string, n int) []string {
			return []string{
				fmt.Sprintf("call_argument_bytes{double %s} %d %d", role, n, 4*n),
				fmt.Sprintf("call_duration_seconds{double %s} %d %d", role, n, n),
				fmt.Sprintf("call_result_bytes{double %s} %d %d", role, n, 6*n),
			}
		}
		call(2)
		check(2, figures("local", 1)...)
		call(0)
		check(0, figures("forwarded", 1)...)
		c.Cut(0, 2)
		c.Cut(2, 0)
		testkit.Pass(time.Minute) // the link is given up
		call(0)
		check(1, figures("relayed", 1)...)
	})
}

// TestOutcomes checks the function and outcome labels. Misspelled names share one label.
func TestOutcomes(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	metrics := register(t, s)
	testkit.Must(t, s.Register("pay", func(code int) error {
		switch code {
		case 0:
			return nil
		case 1:
			return errors.New("out of paper")
		case 2:
			panic("the printer burns")
		}
		return mpreg.Errorf(mpreg.Code(code), "out of ink")
	}))
	worker := testkit.RegisterWorker(t, s.URL(), `{"fun":"paint"}`)

	client := nodetest.Connect(t, s.URL())
	for _, code := range []any{0, 0, 1, 2, 2001, "x"} {
		_, _ = client.Call(t.Context(), "pay", code)
	}
	for i := range 5 {
		_, _ = client.Call(t.Context(), fmt.Sprint("pya", i))
	}
	painted := testkit.Later(func() (mpreg.Value, error) { return client.Call(t.Context(), "paint") })
	worker.Respond(worker.NextCall(), "1")
	testkit.Must(t, (<-painted).Err)

	want := []string{
		"calls_total{paint ok local} 1", "calls_total{pay 2001 local} 1", "calls_total{pay failed local} 1",
		"calls_total{pay internal local} 1", "calls_total{pay invalid_argument local} 1", "calls_total{pay ok local} 2",
		"calls_total{unknown not_found local} 5",
	}
	var got []string
	testkit.Eventually(t, "all calls are counted", func() bool { // the caller may have its answer before
		got = read(t, metrics, "calls_total")
		return len(got) >= len(want)
	})
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// TestOutagesAreFailures checks that a wait in vain and a fan-out without its shards do not count as misspelled names.
func TestOutagesAreFailures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var metrics *prometheus.Registry
		c := mpregtest.NewCluster(t, 1, mpregtest.Setup(func(_ int, s *mpreg.Server) error {
			metrics = register(t, s)
			return nil
		}))
		client := c.Client()
		_, _ = client.With(mpreg.WaitForRoute(), mpreg.Timeout(time.Second)).Call(t.Context(), "pay")
		r := mpreg.NewRequest()
		r.Add("pay").AtEach("shard=*").RequireShards(2)
		_, _ = client.Do(t.Context(), r)
		synctest.Wait()
		expectLines(t, metrics, "calls_total", "calls_total{unknown deadline_exceeded local} 1", "calls_total{unknown unavailable local} 1")
	})
}

// TestNames: functions can have any name, those of mpregprom too.
func TestNames(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	metrics := register(t, s, mpregprom.MaxFunctions(3))
	for _, name := range []string{"other", "unknown", `a "b" {c}`, "д", "e", "f"} {
		testkit.Must(t, s.Register(name, func() {}))
		_, err := s.Client().Call(t.Context(), name)
		testkit.Must(t, err)
	}
	want := []string{`calls_total{a "b" {c} ok local} 1`, "calls_total{e ok local} 1", "calls_total{other ok local} 2", "calls_total{unknown ok local} 1", "calls_total{д ok local} 1"}
	if diff := cmp.Diff(want, read(t, metrics, "calls_total")); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// TestBuiltins checks that built-in functions never share a label with the application's functions, or use one up.
// A name that only looks like theirs is unknown.
func TestBuiltins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var metrics *prometheus.Registry
		c := mpregtest.NewCluster(t, 1, mpregtest.Setup(func(_ int, s *mpreg.Server) error {
			metrics = register(t, s, mpregprom.MaxFunctions(1))
			return s.Register("a", func(int) {})
		}))
		client := c.Client()
		for _, name := range []string{"echo", "a", "echos", "mpreg.future"} {
			_, _ = client.Call(t.Context(), name, 1)
			synctest.Wait()
		}
		_, _ = client.With(mpreg.At("nowhere")).Call(t.Context(), "mpreg.status")
		synctest.Wait()
		expectLines(t, metrics, "calls_total", "calls_total{a ok local} 1", "calls_total{echo ok local} 1",
			"calls_total{echos ok local} 1", "calls_total{mpreg.status not_found local} 1", "calls_total{unknown not_found local} 1")
		expectLines(t, metrics, "call_errors_total", "call_errors_total{unknown unroutable} 1")
	})
}

// TestBounds checks that label cardinality is bounded for functions and error codes.
func TestBounds(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	metrics := register(t, s, mpregprom.MaxFunctions(2))
	testkit.Must(t, s.Register("a", func(code int) error { return mpreg.Errorf(mpreg.Code(code), "no") }))
	for code := range 60 {
		_, _ = s.Client().Call(t.Context(), "a", 2000+code)
	}
	got := read(t, metrics, "calls_total{a")
	if len(got) != 21 || !slices.Contains(got, "calls_total{a other local} 40") {
		t.Errorf("60 codes became %d outcomes: %q", len(got), got)
	}
	for _, name := range []string{"b", "c", "d"} {
		testkit.Must(t, s.Register(name, func() {}))
		_, err := s.Client().Call(t.Context(), name)
		testkit.Must(t, err)
	}
	if _, err := s.Client().Call(t.Context(), "e"); !errors.Is(err, mpreg.Unavailable) {
		t.Error(err)
	}
	want := []string{"calls_total{b ok local} 1", "calls_total{other ok local} 2", "calls_total{unknown not_found local} 1"}
	if diff := cmp.Diff(want, slices.DeleteFunc(read(t, metrics, "calls_total"), func(line string) bool { return slices.Contains(got, line) })); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
