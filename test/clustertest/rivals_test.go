package clustertest_test

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// storesAt starts a node without functions, and then one node per list of locs, whose function "store" returns that list.
func storesAt(t *testing.T, registrations ...string) *mpregtest.Cluster {
	return mpregtest.NewCluster(t, 1+len(registrations), mpregtest.Setup(func(i int, s *mpreg.Server) error {
		if i == 0 {
			return nil
		}
		locs := registrations[i-1]
		store := func(d time.Duration) string { testkit.Pass(d); return locs }
		return errors.Join(s.SetResources(fmt.Sprint("zone=", i)),
			s.Register("store", mpreg.Func(store, mpreg.MaxConcurrent(1), mpreg.Idempotent()), strings.Fields(locs)...))
	}))
}

// storesReached returns the distinct outcomes of some calls through every node.
func storesReached(t *testing.T, c *mpregtest.Cluster, opts ...mpreg.CallOption) string {
	seen := map[string]bool{}
	for _, node := range c.Nodes() {
		for range 12 {
			got, err := mpreg.Call[string](t.Context(), node.Server().Client().With(opts...), "store", 0)
			if e, ok := errors.AsType[*mpreg.Error](err); ok {
				got = e.Code.String()
			}
			seen[got] = true
		}
	}
	return strings.Join(slices.Sorted(maps.Keys(seen)), ", ")
}

func TestCallMustChooseAmongShards(t *testing.T) {
	regions := []string{"region=eu", "region=us"}
	const refused = "invalid_request"
	for name, row := range map[string]struct {
		registrations []string
		option        mpreg.CallOption
		want          string
	}{
		"no loc":                   {regions, mpreg.At(), refused},
		"a key":                    {regions, mpreg.Key("ada"), refused},
		"a preference":             {regions, mpreg.Prefer("region=eu"), refused},
		"a loc":                    {regions, mpreg.At("region=us"), "region=us"},
		"a node":                   {regions, mpreg.OnNode("node-2"), "region=us"},
		"a resource of one node":   {regions, mpreg.At("zone=1"), "region=eu"},
		"replicas in two zones":    {[]string{"region=eu", "region=eu"}, mpreg.At(), "region=eu"},
		"no keys":                  {[]string{"eu", "us"}, mpreg.At(), "eu, us"},
		"different keys":           {[]string{"disk=ssd", "gpu=a"}, mpreg.At(), "disk=ssd, gpu=a"},
		"another key":              {[]string{"a=1 b=1", "a=1 b=2"}, mpreg.At("a=1"), refused},
		"only matches count":       {[]string{"a=1 b=1", "a=2 b=2"}, mpreg.At("a=1"), "a=1 b=1"},
		"overlapping values":       {[]string{"s=0 s=1", "s=1 s=2"}, mpreg.At(), refused},
		"a shared value":           {[]string{"s=0 s=1", "s=1 s=2"}, mpreg.At("s=1"), "s=0 s=1, s=1 s=2"},
		"a shard with more locs":   {[]string{"region=eu", "region=us fast"}, mpreg.At(), refused},
		"a default":                {[]string{"", "region=eu", "region=us"}, mpreg.At(), ""},
		"a preferred standby":      {[]string{"", "v=1", "v=2"}, mpreg.Prefer("v=2"), "v=2"},
		"a preferred zone":         {[]string{"", "v=1", "v=2"}, mpreg.Prefer("zone=2"), ""},
		"a preference of no shard": {[]string{"gpu", "s=0", "s=1"}, mpreg.Prefer("gpu"), "gpu"},
	} {
		inBubble(t, name, func(t *testing.T) {
			if got := storesReached(t, storesAt(t, row.registrations...), row.option); got != row.want {
				t.Errorf("got %q, want %q", got, row.want)
			}
		})
	}
}

func TestRefusalFollowsRegistrations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := storesAt(t, "region=eu")
		for _, want := range []string{"region=eu", "invalid_request", "region=eu"} {
			if got := storesReached(t, c); got != want {
				t.Errorf("got %q, want %q", got, want)
			}
			if s := c.Node(0).Server(); want == "region=eu" {
				s.MustRegister("store", func(int) string { return "region=us" }, "region=us")
			} else {
				s.Unregister("store")
			}
			c.WaitConverged()
		}
	})
}

// A busy or lost default must not send its calls to an arbitrary shard.
func TestShardIsNoStandby(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := storesAt(t, "", "region=eu", "region=us")
		client := c.Node(0).Server().Client()
		var calls []<-chan testkit.Outcome[string]
		for range 4 {
			calls = append(calls, testkit.Later(func() (string, error) { return mpreg.Call[string](t.Context(), client, "store", time.Second) }))
		}
		if got := <-calls[0]; got.Value != "" || got.Err != nil {
			t.Errorf("got %+v, want the default", got)
		}
		c.Node(1).Kill()
		for _, call := range calls[1:] {
			if got := <-call; got.Value != "" {
				t.Errorf("a call ran at %s", got.Value)
			}
		}
	})
}
