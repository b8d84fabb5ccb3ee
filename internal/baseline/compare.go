package baseline

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/mpreg/mpreg/internal/registry/contract"
)

// Compare returns the breaking changes in a cluster, each once with the nodes that have it.
func (b *Baseline) Compare(ctx context.Context, reports []contract.Report) ([]Problem, error) {
	providers := make(map[string][]*provider)
	for _, r := range reports {
		for i, f := range r.Functions {
			p := &provider{Member: r.Member, Registration: f}
			if i < len(r.Descriptions) {
				p.description = &r.Descriptions[i]
			}
			providers[f.Name] = append(providers[f.Name], p)
		}
	}
	var list []Problem
	c := checker{added: make(map[contract.Addition]bool)}
	for _, name := range slices.Sorted(maps.Keys(b.Functions)) {
		c.compareFunction(ctx, b.Functions[name], providers[name])
	}
	index := make(map[string]int) // in list, by the text without the nodes
	for _, p := range slices.Concat(c.problems, c.erasures(), compareErrors(b.errors, reports)) {
		nodes := p.Nodes
		p.Nodes = nil
		i, seen := index[p.String()]
		if !seen {
			i, list = len(list), append(list, p)
			index[p.String()] = i
		}
		list[i].Nodes = append(list[i].Nodes, nodes...)
	}
	for i := range list {
		slices.Sort(list[i].Nodes)
		list[i].Nodes = slices.Compact(list[i].Nodes)
	}
	return list, context.Cause(ctx)
}

// A checker collects the outcomes of comparisons.
type checker struct {
	cache    contract.Cache
	problems []Problem

	// added has the new fields of results, without their paths, and saves the functions that take new fields.
	added map[contract.Addition]bool
	saves []save
}

// A save is a new field in an argument of a provider.
type save struct {
	contract.Addition
	provider *provider
}

// erasures reports the new fields of structs that callers both receive and send. A caller drops a field that it does not
// know, so when it saves what it has loaded, the function gets a zero.
func (c *checker) erasures() (list []Problem) {
	for _, s := range c.saves {
		if c.added[contract.Addition{Struct: s.Struct, Key: s.Key}] {
			list = append(list, s.provider.problem(s.Field, "callers that load and save a "+s.Struct+" would erase this new field"))
		}
	}
	return list
}

// compareFunction checks that each entry of one function still has a provider, and that each
// provider suits the callers that can reach it. It stops once ctx has ended.
func (c *checker) compareFunction(ctx context.Context, entries []*entry, providers []*provider) {
	if len(providers) == 0 {
		c.problems = append(c.problems, Problem{Function: entries[0].Name, Message: "no node provides the function"})
		return
	}
	saved, running := newEntryIndex(entries), newProviderIndex(providers)
	for _, e := range entries {
		if ctx.Err() != nil {
			return
		}
		locs := slices.Compact(slices.Sorted(slices.Values(slices.Concat(e.Locs, e.Resources))))
		key := contract.LocsKey(e.Locs)
		if slices.ContainsFunc(running.exact[key], func(p *provider) bool { return p.serves(locs) }) {
			continue
		}
		serving := running.serving(locs)
		if len(serving) == 0 {
			c.problems = append(c.problems, Problem{Function: e.Name, Locs: locs, Message: "no node provides the function with these locs"})
		}
		for _, p := range serving { // they have taken over its calls
			c.compare(p, saved.exact[key].entries)
		}
	}
	for _, p := range providers {
		if ctx.Err() != nil {
			return
		}
		c.compare(p, saved.predecessors(p, running))
	}
}

// provider is a running registration.
type provider struct {
	*contract.Member
	contract.Registration
	description *contract.Description // nil if the node did not respond
}

// serves reports whether calls that request locs can reach p.
func (p *provider) serves(locs []string) bool { return contract.Matches(p.Locs, p.Resources, locs) }

// allLocs returns the locs that calls may request of p, each once.
func (p *provider) allLocs() []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(p.Locs, p.Resources))))
}

// compare checks p against entries that have the same locs. If their nodes differed when they were
// saved, callers had to suit all of them, so it is enough to match one.
func (c *checker) compare(p *provider, entries []*entry) {
	if p.description == nil {
		return // reported as unchecked
	}
	var best contract.Comparison
	for i, e := range entries {
		outcome := c.cache.Compare(e.contract, p.description)
		if i == 0 || cmp.Or(len(outcome.Differences)-len(best.Differences), len(outcome.Additions)-len(best.Additions)) < 0 {
			best = outcome
		}
		if len(best.Differences)+len(best.Additions) == 0 {
			break
		}
	}
	for _, d := range best.Differences {
		c.problems = append(c.problems, p.problem(d.Field, d.Problem))
	}
	for _, a := range best.Additions {
		if a.InArgument {
			c.saves = append(c.saves, save{a, p})
		} else {
			c.added[contract.Addition{Struct: a.Struct, Key: a.Key}] = true
		}
	}
}

func (p *provider) problem(field, message string) Problem {
	return Problem{Function: p.Registration.Name, Locs: p.Locs, Nodes: []string{p.Member.Name}, Field: field, Message: message}
}

// A providerIndex finds the providers of one function by their locs. Its lists keep the order of all.
type providerIndex struct {
	all   []*provider
	exact map[string][]*provider // by contract.LocsKey
	byLoc map[string][]*provider // by each loc and resource
}

func newProviderIndex(providers []*provider) *providerIndex {
	ix := &providerIndex{all: providers, exact: make(map[string][]*provider), byLoc: make(map[string][]*provider)}
	for _, p := range providers {
		key := contract.LocsKey(p.Locs)
		ix.exact[key] = append(ix.exact[key], p)
		for _, loc := range p.allLocs() {
			ix.byLoc[loc] = append(ix.byLoc[loc], p)
		}
	}
	return ix
}

// serving returns the providers that calls that request locs can reach.
func (ix *providerIndex) serving(locs []string) []*provider {
	candidates := ix.all
	for _, loc := range locs {
		if list := ix.byLoc[loc]; len(list) < len(candidates) {
			candidates = list
		}
	}
	return slices.DeleteFunc(slices.Clone(candidates), func(p *provider) bool { return !p.serves(locs) })
}

// An entryGroup holds the entries of one function that have the same locs.
type entryGroup struct {
	locs     []string
	entries  []*entry
	position int            // of the first entry
	fewest   map[string]int // by node ID: the fewest locs of a provider that serves locs; built on first use
}

// reaches reports whether calls that request the locs of g can run on p. A node prefers its registration with
// the fewest locs.
func (g *entryGroup) reaches(p *provider, running *providerIndex) bool {
	if !p.serves(g.locs) {
		return false
	}
	if g.fewest == nil {
		g.fewest = make(map[string]int)
		for _, other := range running.serving(g.locs) {
			if n, ok := g.fewest[other.ID]; !ok || len(other.Locs) < n {
				g.fewest[other.ID] = len(other.Locs)
			}
		}
	}
	return len(p.Locs) == g.fewest[p.ID]
}

// outranks reports whether g is more specific than other, or as specific and earlier in the file.
func (g *entryGroup) outranks(other *entryGroup) bool {
	if len(g.locs) != len(other.locs) {
		return len(g.locs) > len(other.locs)
	}
	return g.position < other.position
}

// An entryIndex finds the entries of one function by their locs.
type entryIndex struct {
	exact    map[string]*entryGroup   // by contract.LocsKey
	byRarest map[string][]*entryGroup // each group that has locs, under the one that the fewest entries have
}

func newEntryIndex(entries []*entry) *entryIndex {
	uses := make(map[string]int)
	for _, e := range entries {
		for _, loc := range e.Locs {
			uses[loc]++
		}
	}
	ix := &entryIndex{exact: make(map[string]*entryGroup), byRarest: make(map[string][]*entryGroup)}
	for i, e := range entries {
		key := contract.LocsKey(e.Locs)
		g := ix.exact[key]
		if g == nil {
			g = &entryGroup{locs: e.Locs, position: i}
			ix.exact[key] = g
			if len(e.Locs) > 0 {
				rarest := slices.MinFunc(e.Locs, func(a, b string) int { return uses[a] - uses[b] })
				ix.byRarest[rarest] = append(ix.byRarest[rarest], g)
			}
		}
		g.entries = append(g.entries, e)
	}
	return ix
}

// predecessors returns the entries with the locs of p. If p is new, it returns the most specific
// ones whose calls can now reach it.
func (ix *entryIndex) predecessors(p *provider, running *providerIndex) []*entry {
	if same := ix.exact[contract.LocsKey(p.Locs)]; same != nil {
		return same.entries
	}
	var best *entryGroup
	if g := ix.exact[contract.LocsKey(nil)]; g != nil && g.reaches(p, running) {
		best = g
	}
	for _, loc := range p.allLocs() {
		for _, g := range ix.byRarest[loc] {
			if (best == nil || g.outranks(best)) && g.reaches(p, running) {
				best = g
			}
		}
	}
	if best == nil {
		return nil
	}
	return best.entries
}

// A Problem is a breaking change, or a node that could not be checked.
type Problem struct {
	Function string   `json:"function,omitempty"`
	Error    string   `json:"error,omitempty"` // in place of Function
	Locs     []string `json:"locs,omitempty"`
	Nodes    []string `json:"nodes,omitempty"`
	Field    string   `json:"field,omitempty"`
	Message  string   `json:"message"`
}

func (p Problem) String() string {
	subject := p.Function + p.Error
	if len(p.Locs) > 0 {
		subject += "[" + strings.Join(p.Locs, ",") + "]"
	}
	if len(p.Nodes) > 0 {
		on := " on node "
		if len(p.Nodes) > 1 {
			on = " on nodes "
		}
		subject = strings.TrimPrefix(subject+on+strings.Join(p.Nodes, ", "), " on ")
	}
	return subject + ": " + contract.Difference{Field: p.Field, Problem: p.Message}.String()
}
