package clustertest_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpregtest"
)

// whereabouts makes a cluster whose nodes have the function "where", which returns the name of its node.
func whereabouts(t *testing.T, n int, locs func(i int) []string) *mpregtest.Cluster {
	c := mpregtest.NewCluster(t, n, mpregtest.Setup(func(i int, s *mpreg.Server) error {
		name := func(context.Context, ...string) string { return s.Name() }
		return s.Register("where", mpreg.Func(name, mpreg.Idempotent()), locs(i)...) // a killed node may have had a call
	}))
	c.WaitConverged()
	return c
}

func nowhere(int) []string { return nil }

// preferred makes calls by nodes 0 and 2 that prefer a zone, and counts where they ran.
func preferred(t *testing.T, c *mpregtest.Cluster, zone string) map[string]int {
	t.Helper()
	seen := make(map[string]int)
	for i := range 40 {
		name, err := mpreg.Call[string](t.Context(), c.Node(i%2*2).Client().With(mpreg.Prefer(zone)), "where")
		testkit.Must(t, err)
		seen[name]++
	}
	return seen
}

// TestPrefer: calls run at the preferred loc, whichever node is asked, and elsewhere if no node there is up.
func TestPrefer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := whereabouts(t, 4, nowhere)
		for i, node := range c.Nodes() {
			testkit.Must(t, node.Server().SetResources([]string{"zone=a", "zone=b"}[i%2]))
		}
		c.WaitConverged()
		if seen := preferred(t, c, "zone=b"); len(seen) != 2 || seen["node-1"] == 0 || seen["node-3"] == 0 {
			t.Errorf("zone b: %v", seen)
		}
		if seen := preferred(t, c, "zone=c"); len(seen) != 2 || seen["node-0"] == 0 {
			t.Errorf("no such zone: %v", seen)
		}
		c.Node(1).Kill()
		if seen := preferred(t, c, "zone=b"); len(seen) != 1 || seen["node-3"] == 0 {
			t.Errorf("one node of zone b is left: %v", seen)
		}
		c.Node(3).Kill()
		if seen := preferred(t, c, "zone=b"); seen["node-1"]+seen["node-3"] > 0 {
			t.Errorf("zone b is gone: %v", seen)
		}
	})
}

// TestPreferOverloaded: calls leave a preferred node that has become much slower than others, and come back
// when it is well again.
func TestPreferOverloaded(t *testing.T) {
	testkit.Large(t)
	synctest.Test(t, func(t *testing.T) {
		var slow atomic.Bool
		c := mpregtest.NewCluster(t, 3, mpregtest.Setup(func(i int, s *mpreg.Server) error {
			return s.Register("where", func() string {
				if i == 1 && slow.Load() {
					testkit.Pass(time.Second)
				}
				testkit.Pass(time.Millisecond)
				return s.Name()
			}, fmt.Sprint("zone-", i))
		}))
		c.WaitConverged()
		for _, row := range []struct {
			slow        bool
			least, most int
		}{{false, 40, 40}, {true, 0, 6}} {
			slow.Store(row.slow)
			preferred(t, c, "zone-1") // each coordinator learns for itself
			if n := preferred(t, c, "zone-1")["node-1"]; n < row.least || n > row.most {
				t.Errorf("slow: %v: %d of 40 calls at the preferred node", row.slow, n)
			}
		}
		slow.Store(false)
		for range 3 { // a probe finds out
			testkit.Pass(10 * time.Second)
			preferred(t, c, "zone-1")
		}
		if n := preferred(t, c, "zone-1")["node-1"]; n != 40 {
			t.Errorf("well again: %d of 40 calls", n)
		}
	})
}

// TestKey: all nodes send calls with the same key to the same node, and most keys stay where they are when
// another node is gone.
func TestKey(t *testing.T) {
	testkit.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		c := whereabouts(t, 5, nowhere)
		place := func(key string, by int) string {
			t.Helper()
			name, err := mpreg.Call[string](t.Context(), c.Node(by).Client().With(mpreg.Key(key)), "where")
			testkit.Must(t, err)
			return name
		}
		before, counts := make(map[string]string), make(map[string]int)
		for i := range 200 {
			key := fmt.Sprint("user-", i)
			before[key] = place(key, i%5)
			counts[before[key]]++
			if other := place(key, (i+1)%5); other != before[key] {
				t.Fatalf("%s: %s from one node, %s from another", key, before[key], other)
			}
		}
		for name, n := range counts {
			if n < 20 || n > 70 || len(counts) != 5 {
				t.Errorf("%s has %d of 200 keys: %v", name, n, counts)
			}
		}
		c.Node(2).Kill()
		c.WaitConverged()
		for key, name := range before {
			if now := place(key, 1); now == "node-2" || name != "node-2" && now != name {
				t.Errorf("%s went from %s to %s", key, name, now)
			}
		}
	})
}

// TestKeyFromResult: a part of another command's result is the key, and a number is its digits.
func TestKeyFromResult(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := whereabouts(t, 4, nowhere)
		type user struct {
			ID   int
			Name string
			Tags []string
		}
		r := mpreg.NewRequest()
		found := r.Add("echo", user{ID: 42, Name: "ada"})
		byID, byName := r.Add("where").Key(found.Field("ID")), r.Add("where", "x").Key(found.Field("Name"))
		resp, err := c.Client().Do(t.Context(), r)
		testkit.Must(t, err)
		for cmd, same := range map[*mpreg.Command][]mpreg.CallOption{
			byID: {mpreg.Key(42), mpreg.Key("42"), mpreg.Key(uint8(42))}, byName: {mpreg.Key("ada")},
		} {
			got, err := mpreg.Get[string](resp, cmd)
			testkit.Must(t, err)
			for _, key := range same {
				if want, err := mpreg.Call[string](t.Context(), c.Client().With(key), "where"); got != want || err != nil {
					t.Errorf("got %s, want %s, %v", got, want, err)
				}
			}
		}
		for name, key := range map[string]func(r *mpreg.Request) any{
			"an object":         func(r *mpreg.Request) any { return r.Add("echo", user{}) },
			"null":              func(r *mpreg.Request) any { return r.Add("echo", user{}).Field("Tags") },
			"nothing":           func(r *mpreg.Request) any { return r.Add("echo", user{}).Field("Age") },
			"an empty text":     func(*mpreg.Request) any { return "" },
			"a fraction":        func(*mpreg.Request) any { return 1.5 },
			"a foreign command": func(*mpreg.Request) any { return found },
		} {
			r := mpreg.NewRequest()
			r.Add("where").Key(key(r))
			_, err := c.Client().Do(t.Context(), r)
			if e := nodetest.AsError(t, err); e.Executed != mpreg.ExecutedNo || e.Code != mpreg.InvalidArgument && e.Code != mpreg.InvalidRequest {
				t.Errorf("%s: %v", name, err)
			}
		}
	})
}

// TestKeyOfFullNode: when the node of a key refuses a call, the next one in line takes it.
func TestKeyOfFullNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 3, mpregtest.Setup(func(_ int, s *mpreg.Server) error {
			return s.Register("work", mpreg.Func(func(ctx context.Context, d time.Duration) (string, error) {
				select {
				case <-time.After(d):
					return s.Name(), nil
				case <-ctx.Done():
					return "", ctx.Err()
				}
			}, mpreg.MaxConcurrent(1), mpreg.MaxQueued(-1)))
		}))
		c.WaitConverged()
		client := c.Client().With(mpreg.Key("k"))
		var names []string
		for _, d := range []time.Duration{3 * time.Minute, 2 * time.Minute, time.Minute} {
			done := testkit.Later(func() (string, error) { return mpreg.Call[string](t.Context(), client, "work", d) })
			defer func() { <-done }()
			testkit.Pass(time.Second)
		}
		_, err := client.Call(t.Context(), "work", 0)
		if !errors.Is(err, mpreg.ResourceExhausted) {
			t.Errorf("all nodes are busy: %v", err)
		}
		for range 3 { // they become free in the order opposite to that of the key
			testkit.Pass(time.Minute)
			name, err := mpreg.Call[string](t.Context(), client, "work", 0)
			testkit.Must(t, err)
			if slices.Contains(names, name) {
				t.Errorf("%s again, after %v", name, names)
			}
			names = append(names, name)
		}
	})
}

// TestExplain: a node tells where it would run each command, and runs none.
func TestExplain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var ran atomic.Int32
		c := mpregtest.NewCluster(t, 3, mpregtest.Setup(func(i int, s *mpreg.Server) error {
			f := func(...any) { ran.Add(1) }
			if i == 1 {
				testkit.Must(t, s.Register("gpu", f, "gpu"))
			}
			s.MustRegister("any", f)
			return s.SetResources(fmt.Sprint("zone=", i))
		}))
		c.WaitConverged()
		r := mpreg.NewRequest()
		first := r.Add("gpu").At("gpu")
		r.Add("any", first).Prefer("zone=2")
		r.Add("any").Key("k").Named("keyed")
		r.Add("any").Key(first).Named("by result")
		r.Add("echo")
		r.Add("none")
		r.Add("any").AtResult("zone", first).Named("located")
		r.Add("any").AtEach("zone=*").RequireShards(1).Named("each")
		got, err := c.Client().Explain(t.Context(), r)
		testkit.Must(t, err)
		keyed, err := c.Client().Explain(t.Context(), r)
		testkit.Must(t, err)
		want := []mpreg.Placement{
			{Command: "gpu", Function: "gpu", Locs: []string{"gpu"}, Node: "node-1", Why: "only provider with locs gpu"},
			{Command: "any", Function: "any", After: []string{"gpu"}, Node: "node-2", Why: "has the preferred locs zone=2; a node holding large inputs takes priority", Others: []string{"node-0", "node-1"}},
			{Command: "keyed", Function: "any", Node: keyed[2].Node, Why: `key affinity for "k"`, Others: keyed[2].Others},
			{Command: "by result", Function: "any", After: []string{"gpu"}, Why: "key affinity; the key comes from another command's result", Others: []string{"node-0", "node-1", "node-2"}},
			{Command: "echo", Function: "echo", Node: "node-0", Why: "built-in function, available on every node", Others: []string{"node-1", "node-2"}},
			{Command: "none", Function: "none", Why: got[5].Why},
			{Command: "located", Function: "any", After: []string{"gpu"}, Why: `a loc comes from the result of "gpu"`, Others: []string{"node-0", "node-1", "node-2"}},
		}
		for i := range 3 {
			zone := fmt.Sprint("zone=", i)
			want = append(want, mpreg.Placement{
				Command: "each[" + zone + "]", Function: "any", Locs: []string{zone}, Node: fmt.Sprint("node-", i),
				Why: "only provider with locs " + zone,
			})
		}
		want = append(want, mpreg.Placement{
			Command: "each", Function: "any", After: []string{"each[zone=0]", "each[zone=1]", "each[zone=2]"}, Node: "node-0",
			Why: "the coordinator collects the fan-out results",
		})
		if diff := cmp.Diff(want, got); diff != "" || ran.Load() > 0 || got[5].Why == "" {
			t.Errorf("%d calls ran (-want +got):\n%s", ran.Load(), diff)
		}
		r.Add("x", mpreg.NewRequest().Add("y"))
		if _, err := c.Client().Explain(t.Context(), r); !errors.Is(err, mpreg.InvalidRequest) {
			t.Errorf("a wrong request: %v", err)
		}
	})
}
