package engine

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/mpreg/mpreg/internal/observe"
	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// Details of the error of a fan-out that lacks shards.
const (
	detailRequiredShards = "required_shards" // how many the caller required
	detailMissingShards  = "missing_shards"  // those whose last provider has died
)

const (
	// catalogTimeout limits how long a wildcard waits for the catalogs of known members. It exceeds the time
	// in which a node gives up on its seeds, or declares a silent member dead.
	catalogTimeout = 10 * time.Second

	// A wildcard polls for catalogs, at an interval that doubles from minCatalogPoll to maxCatalogPoll.
	minCatalogPoll = time.Millisecond
	maxCatalogPoll = 100 * time.Millisecond
)

// A shardSet is what the locs and patterns of a fan-out match at one moment.
type shardSet struct {
	locs      []string          // distinct, in the order of the results
	patterns  []string          // distinct
	unmatched []string          // patterns that match no provided loc, and required names that nobody provides
	lost      map[string]string // matching locs whose last provider has died, with that provider's name
	unsynced  bool              // the routing table may lack offers of live members
}

// findShards sets the elements of a fan-out over locs.
func (e *Execution) findShards(ctx context.Context, f *fanOut) *rpcerr.Error {
	cmd := f.command
	ctx, cancel := withOptionalTimeout(ctx, cmd)
	if cancel != nil {
		defer cancel()
	}
	if err := e.authorizeShardLookup(ctx, cmd); err != nil {
		return err
	}
	set, gaveUp := e.awaitShards(ctx, cmd)
	e.node.Counters.Add(observe.MissingShards, int64(len(set.lost)+len(set.unmatched)))
	describe := func(err *rpcerr.Error) *rpcerr.Error {
		if gaveUp != nil {
			return waitError(gaveUp, err)
		}
		return err
	}
	if err := set.checkRequired(cmd); err != nil {
		return describe(err)
	}
	missing := func(loc string, err *rpcerr.Error) {
		f.missing = append(f.missing, wire.LeftOut{Name: cmd.Name, Loc: loc, Error: err.At(cmd.Name, cmd.Function, e.node.Name())})
	}
	incomplete := set.unmatched
	if set.unsynced {
		incomplete = set.patterns
	}
	for _, pattern := range incomplete {
		err := describe(set.checkPattern(cmd, pattern))
		if fallbackOf(cmd) == nil {
			return err
		}
		missing(pattern, err)
	}
	for _, loc := range set.lostLocs() {
		missing(loc, rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedNo,
			"shard %q is missing: its last provider, node %q, has died", loc, set.lost[loc]))
	}
	f.shards, f.count = set.locs, len(set.locs)
	return nil
}

// awaitShards matches the shards of a fan-out. It waits for missing catalogs and, if the request waits for
// routes, for missing shards. If a deadline or cancellation ended the wait, gaveUp is the done context.
func (e *Execution) awaitShards(ctx context.Context, cmd *wire.Command) (set shardSet, gaveUp context.Context) {
	ctx, cancel := withResponseMargin(ctx)
	defer cancel()
	waiters := &e.engine.cluster.Routes.Waiters
	waiters.Add(cmd.Function, false)
	defer waiters.Remove(cmd.Function, false)
	start := time.Now()
	for poll := minCatalogPoll; ; poll = min(2*poll, maxCatalogPoll) {
		change := waiters.Next(cmd.Function) // subscribe first, so that no change is missed
		set = e.engine.matchShards(e.request.Node, cmd)
		incomplete := set.unsynced || len(set.unmatched) > 0 || set.checkRequired(cmd) != nil
		if wait := e.request.WaitForRoute && incomplete || set.unsynced && time.Since(start) < catalogTimeout; !wait {
			return set, nil
		}
		select {
		case <-change:
		case <-time.After(poll):
		case <-ctx.Done():
			return set, ctx
		}
	}
}

// matchShards returns the shards of a fan-out. A loc that ends in "*" matches all provided locs with that
// prefix, sorted. If node is not empty, only the node with that id or name counts.
func (eng *Engine) matchShards(node string, cmd *wire.Command) (set shardSet) {
	var provided []string
	hasPattern := slices.ContainsFunc(cmd.Options.FanOut, isPattern)
	checkNames := cmd.Options.RequireShards > 0 && !eng.offers.IsBuiltin(cmd.Function) // tables do not list builtins
	if hasPattern || checkNames {
		if m := eng.cluster.Find(node); node != "" && m != nil {
			node = m.ID
		}
		local := node == eng.node.ID || node == eng.node.Name()
		set.unsynced = !local && !eng.cluster.HasAllCatalogs() // first, so that no catalog arrives unnoticed
		provided = eng.providedLocs(node, local, cmd)
		set.lost = eng.cluster.LostLocs(cmd.Function, node, cmd.Locs) // last, so that no death goes unnoticed
	}
	seen, expanded := make(map[string]bool), make(map[string]bool)
	lost := slices.Sorted(maps.Keys(set.lost))
	wanted := make(map[string]string)
	for _, loc := range cmd.Options.FanOut {
		matches := []string{loc}
		if prefix, ok := strings.CutSuffix(loc, "*"); ok {
			if expanded[loc] {
				continue
			}
			expanded[loc], set.patterns = true, append(set.patterns, loc)
			if matches = withPrefix(provided, prefix); len(matches) == 0 {
				set.unmatched = append(set.unmatched, loc)
			}
			for _, loc := range withPrefix(lost, prefix) {
				wanted[loc] = set.lost[loc]
			}
		} else if _, found := slices.BinarySearch(provided, loc); checkNames && !found {
			matches, set.unmatched = nil, append(set.unmatched, loc)
			if node, died := set.lost[loc]; died {
				wanted[loc] = node
			}
		}
		for _, loc := range matches {
			if !seen[loc] {
				seen[loc], set.locs = true, append(set.locs, loc)
			}
		}
	}
	maps.DeleteFunc(wanted, func(loc, _ string) bool { return seen[loc] })
	set.lost, set.unsynced = wanted, set.unsynced && (hasPattern || len(set.unmatched) > 0)
	return set
}

func isPattern(loc string) bool { return strings.HasSuffix(loc, "*") }

// withPrefix returns the part of a sorted list that has a prefix.
func withPrefix(sorted []string, prefix string) []string {
	start, _ := slices.BinarySearch(sorted, prefix)
	end := start
	for end < len(sorted) && strings.HasPrefix(sorted[end], prefix) {
		end++
	}
	return sorted[start:end]
}

// providedLocs returns the sorted locs of all offers that can run a command. If node is not empty, only
// the node with that id counts; local says that it is this one.
func (eng *Engine) providedLocs(node string, local bool, cmd *wire.Command) []string {
	var locs []string
	add := func(all []string) {
		if !slices.ContainsFunc(cmd.Locs, func(loc string) bool { return !slices.Contains(all, loc) }) {
			locs = append(locs, all...)
		}
	}
	if node == "" || local {
		eng.offers.EachLocs(cmd.Function, add)
	}
	eng.cluster.Routes.EachLocs(cmd.Function, node, add)
	return registry.SortedSet(locs)
}

func (s *shardSet) lostLocs() []string { return slices.Sorted(maps.Keys(s.lost)) }

// checkPattern returns the error for a pattern that matches nothing, or may match more than this node knows.
func (s *shardSet) checkPattern(cmd *wire.Command, pattern string) *rpcerr.Error {
	if s.unsynced {
		return rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedNo,
			"cannot expand %q: this node has not yet received the function lists of all members; retry later", pattern)
	}
	also := ""
	if len(cmd.Locs) > 0 {
		also = " " + registry.DescribeLocs(cmd.Locs) + " and"
	}
	return rpcerr.New(rpcerr.NotFound, rpcerr.ExecutedNo, "no node provides function %q%s with a loc matching %q%s",
		cmd.Function, also, pattern, s.describeLost())
}

// checkRequired returns an error if the caller requires a complete set of shards and this one is not.
func (s *shardSet) checkRequired(cmd *wire.Command) *rpcerr.Error {
	required := cmd.Options.RequireShards
	if required == 0 || len(s.locs) >= required && len(s.lost)+len(s.unmatched) == 0 && !s.unsynced {
		return nil
	}
	reason := s.describeLost()
	if s.unsynced {
		reason += "; this node has not yet received the function lists of all members"
	} else if len(s.unmatched) > 0 {
		reason += fmt.Sprintf("; no node provides %q", s.unmatched[0])
	}
	err := rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedNo, "incomplete fan-out: found %d shards, and at least %d are required%s",
		len(s.locs), required, reason).WithDetail(detailRequiredShards, int64(required))
	if len(s.lost) > 0 {
		err = err.WithDetail(detailMissingShards, s.lostLocs())
	}
	return err
}

// describeLost returns a clause that names the first few lost shards, or "".
func (s *shardSet) describeLost() string {
	const maxNames = 8
	lost := s.lostLocs()
	switch {
	case len(lost) == 0:
		return ""
	case len(lost) > maxNames:
		return fmt.Sprintf("; the last providers of %q and %d more have died", lost[:maxNames], len(lost)-maxNames)
	}
	return fmt.Sprintf("; the last providers of %q have died", lost)
}

// shards returns the shards of all fan-outs over locs, in the order of the commands.
func (e *Execution) shards() (list []wire.Shards) {
	if e.graph == nil || !e.graph.fansOut {
		return nil
	}
	for i := range e.graph.intermediates {
		if f := e.graph.intermediates[i].fanOut; f != nil && f.command.HasShards() && e.inputError(i) == nil {
			list = append(list, wire.Shards{Name: f.command.Name, Locs: f.shards})
		}
	}
	return list
}
