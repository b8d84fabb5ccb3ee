package diagnosis_test

import (
	"testing"
	"time"

	"github.com/mpreg/mpreg"
)

func TestSlow(t *testing.T) {
	shard := func(loc string, bucket int) activity { return ran("search", 30, bucket, loc) }
	fast, slow := alive("a", ran("f", 30, ms12)), alive("b", ran("f", 30, ms393))
	slowOnB := []string{"warning: f is slow on b. Median 393 ms, against 12 ms on its other nodes."}
	check(t, map[string]scenario{
		"a shard that is larger than the others": {[]node{alive("a", shard("1", us12), shard("2", ms393), shard("3", us12))}, nil},
		"two models":                             {[]node{alive("a", shard("small", ms12)), alive("b", shard("large", ms393))}, nil},
		"a model that has slowed down": {
			[]node{alive("a", shard("small", ms12)), withSymptoms(alive("b", shard("large", s2)),
				mpreg.Symptom{Kind: "slow", Subject: "search", Function: "search", Locs: []string{"large"}, Detail: "Figures."})},
			[]string{"warning: search is slower than before at large on b. Figures."},
		},
		"a node":                                   {[]node{fast, slow}, slowOnB},
		"a node that is avoided":                   {[]node{fast, idle("b", slow.Activity...)}, slowOnB},
		"a node that has recovered":                {[]node{fast, alive("b", lately(slow.Activity[0], fast.Activity[0]))}, nil},
		"a node that warms up":                     {[]node{fast, with(slow, func(n *node) { n.Member.Since = ago(time.Minute) })}, nil},
		"a node with many cache misses":            {[]node{alive("a", activity{Name: "f", Took: []int64{ms12: 95, ms393: 5}}), slow}, nil},
		"twice as slow":                            {[]node{alive("a", ran("f", 30, ms393-1)), slow}, nil},
		"a few slow calls":                         {[]node{fast, alive("b", ran("f", 2, s2))}, nil},
		"streams whose readers have stopped early": {[]node{alive("a", activity{Name: "f", Took: took(30, ms12), Failed: 30, Canceled: 30}), slow}, nil},
		"fast failures are no standard": {
			[]node{alive("a", activity{Name: "f", Took: took(30, us12), Failed: 30}), slow},
			[]string{"critical: f fails on a. No caller has seen an error lately."},
		},
	})
}

func TestHung(t *testing.T) {
	running := func(oldestMS float64, earlier []int64) []node {
		return []node{idle("a", activity{Name: "f", Running: 8, OldestMS: oldestMS}), idle("b", activity{Name: "f", Took: earlier})}
	}
	check(t, map[string]scenario{
		"below the threshold":           {running(59_999, took(20, ms12)), nil},
		"at the threshold":              {running(60_000, took(20, ms12)), []string{"warning: f may be hung on a. 8 calls running, the oldest for 1 min. A call usually takes 12 ms."}},
		"the first run of a long job":   {running(600_000, nil), nil},
		"calls that sometimes run long": {running(60_000, []int64{ms12: 95, s25: 5}), nil},
	})
}
