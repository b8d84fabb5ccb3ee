package cluster

import (
	"cmp"
	"slices"
	"strings"

	"github.com/mpreg/mpreg/internal/gossip"
	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// Provider is documented at mpreg.Provider.
type Provider struct {
	ID   string `json:"id"`
	Name string `json:"name"`
}

// Members returns the nodes of the cluster, this one first.
func (c *Cluster) Members() []MemberInfo {
	s := c.Self
	own := MemberInfo{
		ID: s.ID, Name: s.Name(), Incarnation: s.Started.UnixMilli(), State: MemberAlive, Since: s.Started,
		URLs: s.AdvertisedURLs(), Resources: slices.Clone(c.Own.Resources()), Functions: c.Own.Registry.Functions(),
	}
	if s.Draining() {
		own.State = MemberLeft
	}
	load := uint64(max(s.Local.InFlight(), 0))
	own.Load = &load
	list := []MemberInfo{own}
	catalogs := []*wire.Catalog{nil}
	c.mu.Lock()
	if c.machine != nil {
		if now, ok := c.machine.Member(s.ID); ok {
			list[0].Version, list[0].Incarnation = now.AnnouncedVersion, now.Incarnation
		}
	}
	for _, m := range c.members {
		if m.Known {
			list, catalogs = append(list, c.outline(m)), append(catalogs, m.Offers.all())
		}
	}
	c.mu.Unlock()
	for i, catalog := range catalogs[1:] { // without the lock, because the lists may be long; a catalog does not change
		list[i+1].Functions = functionInfos(catalog)
	}
	slices.SortFunc(list[1:], func(a, b MemberInfo) int {
		return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.ID, b.ID))
	})
	return list
}

// describe returns m as users see it. mu is held.
func (c *Cluster) describe(m *Member) MemberInfo {
	out := c.outline(m)
	out.Functions = functionInfos(m.Offers.all())
	return out
}

// outline is describe without the functions.
func (c *Cluster) outline(m *Member) MemberInfo {
	out := MemberInfo{
		ID: m.ID, Name: m.name, State: memberState(m.state),
		URLs: append([]string{}, m.urls...), Resources: append([]string{}, m.Offers.known().Resources...),
	}
	if c.machine == nil {
		return out
	}
	if now, ok := c.machine.Member(m.ID); ok {
		out.Incarnation, out.Version = now.Incarnation, now.MetadataVersion
		out.Since = c.began.Add(now.Since)
		if now.Linked {
			out.Load = &now.Load
		}
	}
	return out
}

func memberState(s gossip.State) MemberState {
	switch s {
	case gossip.Alive:
		return MemberAlive
	case gossip.Suspect:
		return MemberSuspect
	case gossip.Left:
		return MemberLeft
	default:
		return MemberDead
	}
}

func functionInfos(c *wire.Catalog) []registry.FunctionInfo {
	list := make([]registry.FunctionInfo, len(c.Functions))
	count := 0
	for i := range c.Functions {
		count += len(c.Functions[i].Locs)
	}
	locs := make([]string, 0, count) // one allocation, because the cluster's mu is held
	for i := range c.Functions {
		o, from := &c.Functions[i], len(locs)
		locs = append(locs, o.Locs...)
		list[i] = registry.FunctionInfo{Name: o.Name, Locs: slices.Clip(locs[from:]), Signature: o.Signature, Doc: o.Doc}
	}
	return list
}

// Providers returns the nodes that offer a function with all of the locs and can be
// called, sorted by name.
func (c *Cluster) Providers(function string, locs ...string) ([]Provider, error) {
	if len(locs) > registry.MaxCallLocs {
		return nil, rpcerr.New(rpcerr.InvalidArgument, rpcerr.ExecutedNo, "%d locs are more than the %d that a call can ask for", len(locs), registry.MaxCallLocs)
	}
	s := c.Self
	list := []Provider{}
	o, every := c.Own.Match(function, locs)
	if o != nil && !s.Draining() {
		list = append(list, Provider{ID: s.ID, Name: s.Name()})
	}
	type other struct {
		Provider
		catalog *wire.Catalog
	}
	var others []other
	c.mu.Lock()
	for _, m := range c.members {
		if m.callable() {
			others = append(others, other{Provider{ID: m.ID, Name: m.name}, m.Offers.all()})
		}
	}
	c.mu.Unlock()
	for _, o := range others {
		if offers(o.catalog, function, locs, every) {
			list = append(list, o.Provider)
		}
	}
	slices.SortFunc(list, func(a, b Provider) int {
		return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.ID, b.ID))
	})
	return list, nil
}

// offers reports whether a node with this catalog offers a function with all of the locs. Every
// node has the functions that are built in.
func offers(c *wire.Catalog, function string, locs []string, builtin bool) bool {
	has := func(own []string) bool {
		return !slices.ContainsFunc(locs, func(loc string) bool {
			return !slices.Contains(own, loc) && !slices.Contains(c.Resources, loc)
		})
	}
	return builtin && has(nil) || slices.ContainsFunc(c.Functions, func(o wire.Offer) bool {
		return o.Name == function && has(o.Locs)
	})
}

// Functions returns the functions of all nodes that can be called, sorted by name and
// locs. If several nodes offer a function with the same locs, it is listed once.
func (c *Cluster) Functions() []registry.FunctionInfo {
	list := c.Own.Registry.Functions()
	var catalogs []*wire.Catalog
	c.mu.Lock()
	for _, m := range c.members {
		catalogs = append(catalogs, m.Offers.all())
	}
	c.mu.Unlock()
	for _, catalog := range catalogs {
		list = append(list, functionInfos(catalog)...)
	}
	slices.SortStableFunc(list, func(a, b registry.FunctionInfo) int {
		return cmp.Or(strings.Compare(a.Name, b.Name), cmp.Compare(len(a.Locs), len(b.Locs)), slices.Compare(a.Locs, b.Locs))
	})
	return slices.CompactFunc(list, func(a, b registry.FunctionInfo) bool {
		return a.Name == b.Name && slices.Equal(a.Locs, b.Locs)
	})
}

// LinkedNodes returns the ids of the nodes to which this one has a link, sorted.
func (c *Cluster) LinkedNodes() (list []string) {
	c.mu.Lock()
	for _, m := range c.members {
		if m.Best.Load() != nil {
			list = append(list, m.ID)
		}
	}
	c.mu.Unlock()
	slices.Sort(list)
	return list
}

// MemberCounts is documented at mpreg.MemberCounts.
type MemberCounts struct {
	Alive   int `json:"alive"`
	Suspect int `json:"suspect"`
	Dead    int `json:"dead"`
	Left    int `json:"left"`
}

// Count counts the nodes of the cluster by their states, including this one.
func (c *Cluster) Count() MemberCounts {
	n := MemberCounts{Alive: 1}
	if c.Self.Draining() {
		n = MemberCounts{Left: 1}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, m := range c.members {
		switch {
		case !m.Known:
		case m.state == gossip.Alive:
			n.Alive++
		case m.state == gossip.Suspect:
			n.Suspect++
		case m.state == gossip.Left:
			n.Left++
		default:
			n.Dead++
		}
	}
	return n
}

// Seed is documented at mpreg.Seed.
type Seed struct {
	URL           string  `json:"url"`
	Node          string  `json:"node,omitempty"`
	Error         string  `json:"error,omitempty"`
	NextAttemptMS float64 `json:"next_attempt_ms,omitempty"`
}
