package diagnosis_test

import (
	"testing"

	"github.com/mpreg/mpreg"
)

func TestSlow(t *testing.T) {
	shard := func(loc string, bucket int) activity { return ran("search", 10, bucket, loc) }
	recovered := activity{Name: "search", Locs: []string{"2"}, Took: []int64{us12: 3, ms393: 10}}
	check(t, map[string]scenario{
		"shards of different slowness": {
			[]node{
				alive("a", shard("1", us12), shard("2", ms393), shard("3", us12), shard("4", us12)),
				alive("b", shard("5", ms98)), alive("c", shard("6", ms12)),
			},
			[]string{"warning: search is slow at 2, 5 on a, b. Median up to 393 ms, against 12 µs at its other locs."},
		},
		"two models":   {[]node{alive("a", shard("small", ms12)), alive("b", shard("large", ms393))}, nil},
		"three models": {[]node{alive("a", shard("small", us12), shard("medium", ms98), shard("large", s2))}, nil},
		"a model that has slowed down": {
			[]node{alive("a", shard("small", ms12)), withSymptoms(alive("b", shard("large", s2)),
				mpreg.Symptom{Kind: "slow", Subject: "search", Function: "search", Locs: []string{"large"}, Detail: "Figures."})},
			[]string{"warning: search is slower than before at large on b. Figures."},
		},
		"a node": {
			[]node{alive("a", ran("f", 10, ms98)), alive("b", ran("f", 10, ms393))},
			[]string{"warning: f is slow on b. Median 393 ms, against 98 ms on its other nodes."},
		},
		"twice as slow":    {[]node{alive("a", ran("f", 10, ms393)), alive("b", ran("f", 10, ms393+1))}, nil},
		"a few slow calls": {[]node{alive("a", ran("f", 10, us12)), alive("b", ran("f", 2, ms393))}, nil},
		"a call that was short by chance": {
			[]node{with(alive("a", ran("f", 50, s2)), func(n *node) { n.Increase = []activity{ran("f", 1, ms98)} }), alive("b", ran("f", 10, s2))}, nil,
		},
		"a stream whose reader has stopped early": {
			[]node{alive("a", activity{Name: "f", Took: took(1, ms98), Failed: 1, Canceled: 1}), alive("b", ran("f", 1, s2))}, nil,
		},
		"a few very slow calls": {
			[]node{alive("a", ran("f", 10, us12)), alive("b", ran("f", 2, s2))},
			[]string{"warning: f is slow on b. Median 1.6 s, against 12 µs on its other nodes."},
		},
		"fast failures are no standard": {
			[]node{alive("a", activity{Name: "f", Took: took(10, us12), Failed: 10}), alive("b", ran("f", 10, ms393))},
			[]string{"critical: f fails on a. 100% of the calls there fail. Callers do not see these errors."},
		},
		"an idle shard that has recovered": {[]node{idle("a", shard("1", us12), recovered, shard("3", us12))}, nil},
		"an idle shard that was never fast": {
			[]node{idle("a", shard("1", us12), shard("2", ms393), shard("3", us12))},
			[]string{"warning: search is slow at 2 on a. Median of earlier calls 393 ms, against 12 µs at its other locs."},
		},
	})
}

func TestHung(t *testing.T) {
	running := func(oldestMS float64, earlier []int64, failed int64) []node {
		return []node{idle("a", activity{Name: "f", Running: 8, OldestMS: oldestMS, Took: earlier, Failed: failed})}
	}
	const title = "warning: f may be hung on a. 8 calls running there, the oldest for 5.0 s. "
	check(t, map[string]scenario{
		"below the threshold":        {running(4999, took(5, ms12), 0), nil},
		"at the threshold":           {running(5000, took(5, ms12), 0), []string{title + "A call usually takes 12 ms."}},
		"no earlier call":            {running(5000, nil, 0), []string{title + "None has finished yet."}},
		"calls that always run long": {running(5000, took(5, s25), 0), nil},
		"calls that always time out": {running(5000, took(5, s25), 5), []string{title + "Most of its calls have not succeeded."}},
	})
}
