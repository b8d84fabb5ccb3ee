package graphtest

import (
	"context"
	"fmt"
	"iter"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// resultSizes are the paddings of three results that take each route to their merge, in a cluster of newMergeCluster.
var resultSizes = map[string]int{"inline": 0, "in a stored list": 500, "leased": 2000, "beyond a message": 45_000}

type tally struct {
	Count   int    `json:"count,omitempty"`
	Shard   string `json:"shard"`
	Padding string `json:"padding"`
}

// A mergeCluster has a coordinator, two nodes that make tallies, and one that merges them. The tally of the shard s=N
// has the count N.
type mergeCluster struct {
	*mpregtest.Cluster
	tallies, merges atomic.Int64 // the number of calls
}

func newMergeCluster(t *testing.T) *mergeCluster {
	t.Helper()
	c := new(mergeCluster)
	c.Cluster = mpregtest.NewCluster(t, 4, mpregtest.Config(func(_ int, cfg *mpreg.Config) {
		cfg.KeepBytes = 1000
		cfg.MaxMessageBytes = 80_000
	}))
	for node := 1; node <= 2; node++ {
		c.Node(node).Server().MustRegister("tally", mpreg.Func(func(ctx context.Context, padding int) tally {
			c.tallies.Add(1)
			shard := mpreg.InfoFromContext(ctx).Shard
			return tally{int(shard[2] - '0'), shard, strings.Repeat("p", padding)}
		}, mpreg.Idempotent()), "s=0", "s=1", "s=2", fmt.Sprint("node-", node))
	}
	c.Node(3).Server().MustRegister("slice", func(parts []any) string {
		c.merges.Add(1)
		return fmt.Sprint(parts)
	})
	c.Node(3).Server().MustRegister("stream", func(items iter.Seq2[any, error]) (string, error) {
		c.merges.Add(1)
		var parts []any
		for part, err := range items {
			if err != nil {
				return "", err
			}
			parts = append(parts, part)
		}
		return fmt.Sprint(parts), nil
	})
	c.WaitConverged()
	return c
}

// merge sends a fan-out of tallies and a command that merges them. fanOut and options are further members of those two.
func (c *mergeCluster) merge(t *testing.T, format codec.Codec, function string, padding int, fanOut, options string) (string, error) {
	t.Helper()
	r, err := mpreg.ParseRequest(fmt.Appendf(nil, `{"refs":"strict","cmds":[{"name":"all","fun":"tally","args":[%d],%s},
		{"name":"merge","fun":%q,"args":[null],"refs":{"/args/0":["all"]},%s}]}`, padding, fanOut, function, options))
	testkit.Must(t, err)
	resp, err := c.Node(0).Server().Client().With(mpreg.UseCodec(format)).Do(t.Context(), r)
	if err != nil {
		return "", err
	}
	var text string
	err = resp.Results["merge"].Decode(&text)
	return text, err
}

// eachRoute runs test in a new cluster for each size of results and each kind of parameter.
func eachRoute(t *testing.T, test func(t *testing.T, c *mergeCluster, function string, padding int)) {
	t.Helper()
	for size, padding := range resultSizes {
		for _, function := range []string{"slice", "stream"} {
			t.Run(size+" to a "+function, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { test(t, newMergeCluster(t), function, padding) })
			})
		}
	}
}

const (
	allShards   = `"at_each":["s=*"],"require_shards":1`
	takesShards = `"item_paths":{"/args/0":["shard"]}`
	takesCounts = `"item_paths":{"/args/0":["count"]}`
	orZero      = `,"defaults":{"/args/0":{"value":0,"depth":1}}`
)

func TestPartsOfResults(t *testing.T) {
	eachRoute(t, func(t *testing.T, c *mergeCluster, function string, padding int) {
		withFallback := func(fallback string) string {
			return `"at_each":["s=1","none","s=2"],"optional":{"fallback":` + fallback + "}"
		}
		for _, test := range []struct{ name, fanOut, options, want string }{
			{"a field", allShards, takesShards, "[s=0 s=1 s=2]"},
			{"an omitted field", allShards, takesCounts + orZero, "[0 1 2]"},
			{"no results", `"at_each":["none=*"],"optional":{}`, takesShards, "[]"},
			{"a fallback", withFallback(`{"count":7}`), takesCounts, "[1 7 2]"},
			{"a null fallback", withFallback("null"), takesCounts + orZero, "[1 <nil> 2]"},
			{"a fallback that omits the field", withFallback("{}"), takesCounts + orZero, "[1 0 2]"},
			{"a large fallback without the field", withFallback(`"` + strings.Repeat("f", 2000) + `"`), takesCounts, "[1 <nil> 2]"},
		} {
			for _, format := range []codec.Codec{codec.JSON{}, codec.CBOR{}} {
				if got, err := c.merge(t, format, function, padding, test.fanOut, test.options); got != test.want || err != nil {
					t.Errorf("%s in %s: got %q, %v; want %q", test.name, format.Name(), got, err, test.want)
				}
			}
		}
	})
}

func TestResultWithoutPart(t *testing.T) {
	eachRoute(t, func(t *testing.T, c *mergeCluster, function string, padding int) {
		_, err := c.merge(t, codec.JSON{}, function, padding, `"at_each":["s=1","s=0","s=2"]`, takesCounts)
		executed, merges := mpreg.ExecutedNo, int64(0)
		if fed := function == "stream" && padding == resultSizes["beyond a message"]; fed {
			executed, merges = mpreg.ExecutedYes, 1
		}
		testkit.WantError(t, "a merge of a missing field", err, mpreg.InvalidArgument, executed)
		const want = `the result of "all[s=0]" has no value at "/count"`
		if !strings.Contains(fmt.Sprint(err), want) || c.merges.Load() != merges {
			t.Errorf("got %v after %d merges, want %s after %d", err, c.merges.Load(), want, merges)
		}
	})
}

// TestPartsOutliveTheirNode ends the node that has made the results before their merge starts.
func TestPartsOutliveTheirNode(t *testing.T) {
	for _, name := range []string{"crash", "drain"} {
		t.Run(name, func(t *testing.T) {
			eachRoute(t, func(t *testing.T, c *mergeCluster, function string, padding int) {
				c.Node(0).Server().MustRegister("end", func() error {
					if name == "drain" {
						return c.Node(1).Stop()
					}
					c.Node(1).Kill()
					return nil
				})
				fanOut := allShards + `,"prefer":["node-1"]},
					{"name":"first","fun":"slice","args":[null],"refs":{"/args/0":["all"]},` + takesShards + `},
					{"name":"end","fun":"end","after":["first"]`
				got, err := c.merge(t, codec.JSON{}, function, padding, fanOut, takesCounts+orZero+`,"after":["end"]`)
				tallies := int64(3)
				if name == "crash" && padding >= resultSizes["leased"] {
					tallies = 6
				}
				if got != "[0 1 2]" || err != nil || c.tallies.Load() != tallies {
					t.Errorf("got %q, %v after %d tallies; want [0 1 2] after %d", got, err, c.tallies.Load(), tallies)
				}
			})
		})
	}
}

func TestPartsNeedWholeFanOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMergeCluster(t)
		for name, members := range map[string]string{
			"a plain command": `"refs":{"/args/0":["one"]},"item_paths":{"/args/0":["count"]}`,
			"one result":      `"refs":{"/args/0":["all",0]},"item_paths":{"/args/0":["count"]}`,
			"a routing key":   `"refs":{"/key":["all"]},"item_paths":{"/key":["count"]}`,
			"no reference":    `"item_paths":{"/args/0":["count"]}`,
		} {
			r, err := mpreg.ParseRequest([]byte(`{"refs":"strict","cmds":[{"name":"one","fun":"tally","args":[0]},
				{"name":"all","fun":"tally","args":[0],"at_each":["s=*"],"require_shards":1},{"name":"merge","fun":"slice","args":[null],` + members + `}]}`))
			testkit.Must(t, err)
			client := c.Node(0).Client()
			_, err = client.Do(t.Context(), r)
			testkit.WantError(t, "the parts of "+name, err, mpreg.InvalidRequest, mpreg.ExecutedNo)
			_, err = client.Explain(t.Context(), r)
			testkit.WantError(t, "explaining the parts of "+name, err, mpreg.InvalidRequest, mpreg.ExecutedNo)
		}
		if n := c.tallies.Load(); n != 0 {
			t.Errorf("%d tallies were made, want none", n)
		}
	})
}
