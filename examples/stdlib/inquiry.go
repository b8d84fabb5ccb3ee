package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/mpreg/mpreg"
)

// The functions of an inquiry. Nodes register them, and the request is checked against them.
const (
	statsDef     mpreg.Def[func(context.Context, string) (Ran[Stats], error)]                  = "stats"
	weighDef     mpreg.Def[func(context.Context, []Ran[Stats]) (Ran[Corpus], error)]           = "weigh"
	searchDef    mpreg.Def[func(context.Context, Corpus, int) (Ran[Found], error)]             = "search"
	rankDef      mpreg.Def[func(context.Context, []Ran[Found], int) (Ran[Ranking], error)]     = "rank"
	summarizeDef mpreg.Def[func(context.Context, []Hit, []Tally, Corpus) (Ran[string], error)] = "summarize"
)

// inquiry holds the request that performs a search, and its commands:
//
//	stats (per package) → weigh → search (per package) → rank → summarize
//
// As in a sharded search engine, there are two rounds: the first computes
// global word weights so that the shards' scores in the second are comparable.
// The request does not list the packages, because the cluster knows which locs
// are registered. It does require all of them, because a missing package would
// skew the weights and the ranking.
type inquiry struct {
	request                              *mpreg.Request
	stats, weigh, found, ranked, summary *mpreg.Command
}

// newInquiry builds a request for the best limit declarations across all
// packages. Commands refer to each other by Go value rather than by name, so
// the question "weigh" is not mistaken for a reference.
func newInquiry(question string, limit int) *inquiry {
	r := mpreg.NewRequest().IncludeSummary()
	q := &inquiry{request: r}
	q.stats = statsDef.Add(r, question).AtEach("*").RequireShards(len(packages))
	q.weigh = weighDef.Add(r, q.stats)
	q.found = searchDef.Add(r, q.weigh.Field("result"), limit).AtEach("*").RequireShards(len(packages))
	q.ranked = rankDef.Add(r, q.found, limit)
	q.summary = summarizeDef.Add(r, q.ranked.Field("result", "hits"), q.ranked.Field("result", "tally"), q.weigh.Field("result"))
	r.Return(q.stats, q.weigh, q.found, q.ranked) // their results record where they ran
	return q
}

// step is one function call and the process that ran it.
type step struct {
	name string
	Place
}

// at returns the calls made by a fan-out command, one per package.
func at(resp *mpreg.Response, c *mpreg.Command, function string) ([]step, error) {
	places, err := mpreg.Get[[]Place](resp, c)
	if err != nil {
		return nil, err
	}
	steps := make([]step, len(places))
	for i, pkg := range resp.ShardsOf(c) {
		steps[i] = step{function + " for " + pkg, places[i]}
	}
	return steps, nil
}

// execution reports how long each stage of the call graph took and which
// process ran each call.
func (q *inquiry) execution(resp *mpreg.Response) (string, error) {
	stats, err := at(resp, q.stats, "stats")
	if err != nil {
		return "", err
	}
	found, err := at(resp, q.found, "search")
	if err != nil {
		return "", err
	}
	levels := []struct {
		index     int // in Summary.Levels, where each fan-out is followed by a level that lists its results
		steps     []step
		described string
	}{
		{0, stats, "count the query words in each package, in parallel"},
		{2, []step{{name: "weigh"}}, "combine the counts into word weights (rarer words weigh more)"},
		{3, found, "score every package's declarations with those weights, in parallel"},
		{5, []step{{name: "rank"}}, "merge the best matches from all packages into one ranking"},
		{6, []step{{name: "summarize"}}, "format the two tables above"},
	}
	for i, c := range map[int]*mpreg.Command{1: q.weigh, 3: q.ranked, 4: q.summary} {
		if levels[i].steps[0].Place, err = mpreg.Get[Place](resp, c); err != nil {
			return "", err
		}
	}
	width, calls := 0, 0
	for _, l := range levels {
		calls += len(l.steps)
		for _, s := range l.steps {
			width = max(width, len(s.name))
		}
	}
	var b strings.Builder
	fmt.Fprintf(&b, "That node coordinated %d function calls in %s and routed %d of them to other nodes.\n",
		calls, milliseconds(resp.Summary.Duration), resp.Summary.Hops)
	b.WriteString("That time includes waiting for the newly started nodes to exchange their registrations.\n")
	b.WriteString("Each per-package call ran on the node that indexes the package.\n")
	for i, l := range levels {
		fmt.Fprintf(&b, "\n  Step %d (%s): %s\n", i+1, milliseconds(resp.Summary.Levels[l.index]), l.described)
		for _, s := range l.steps {
			fmt.Fprintf(&b, "    %-*s  ran on %s (PID %d)\n", width, s.name, s.Node, s.PID)
		}
	}
	return b.String(), nil
}

func milliseconds(d time.Duration) string {
	return fmt.Sprintf("%.2f ms", d.Seconds()*1000)
}
