package cluster

import (
	"strconv"
	"testing"

	"github.com/mpreg/mpreg/internal/gossip"
	"github.com/mpreg/mpreg/internal/testkit/allocs"
	"github.com/mpreg/mpreg/internal/wire"
)

func TestConditionFollowsMembers(t *testing.T) {
	c := newTestCluster(t)
	a := addMember(c, "a", gossip.Alive)
	b := addMember(c, "b", gossip.Alive)
	for _, step := range []struct {
		name string
		do   func()
		want Condition
	}{
		{"complete", func() {}, Condition{Alive: 3}},
		{"one lost", func() { a.state = gossip.Dead }, Condition{Alive: 2, MissesNodes: true}},
		{"most lost", func() { b.state = gossip.Suspect }, Condition{Alive: 1, MissesNodes: true, CutOff: true}},
		{"one back", func() { b.state = gossip.Alive }, Condition{Alive: 2, MissesNodes: true}},
		{"forgotten", func() { c.forget(a) }, Condition{Alive: 2, MissesNodes: true, Shrunk: Shrinkage{From: 3, To: 2}}},
		{"replaced", func() { addMember(c, "c", gossip.Alive) }, Condition{Alive: 3}},
		{"namesake", func() { b.name = c.node.Name() }, Condition{Alive: 3, HasNamesake: true}},
	} {
		step.do()
		c.table.census.update(a)
		c.table.census.update(b)
		c.condition.countMembers()
		c.condition.publish(false)
		if got := c.Condition(); got != step.want {
			t.Errorf("%s: Condition() = %+v, want %+v", step.name, got, step.want)
		}
	}
}

func TestCatalogDoesNotScanMembers(t *testing.T) {
	p := newSyntheticPeers(t)
	for i := range referralPoolSize {
		p.join(strconv.Itoa(i), emptyCatalog)
	}
	p.table.members["trap"] = nil // a scan panics
	defer delete(p.table.members, "trap")
	p.join("new", serviceCatalog(0))
	p.change("new", &wire.Delta{Added: []wire.Offer{{Name: "f"}}})
	if got, want := p.Condition().Alive, referralPoolSize+2; got != want || !p.Routes.Has("f") {
		t.Errorf("got %d alive nodes, want %d and a route for f", got, want)
	}
}

func TestCatalogChangeKeepsDirectory(t *testing.T) {
	p := newSyntheticPeers(t)
	p.join("a", emptyCatalog)
	before := p.table.lookUp()
	p.change("a", &wire.Delta{Added: []wire.Offer{{Name: "f"}}})
	if p.table.lookUp() != before {
		t.Error("the directory was rebuilt, which scans all members")
	}
	left := peerRecord("a", 2)
	left.Stamp.State = wire.Left
	p.receive(&wire.Gossip{Records: []wire.Record{left}})
	if got := p.StateOf("a"); got != gossip.Left {
		t.Errorf("after leaving, a is %v", got)
	}
}

func TestRenamedNodeRebuildsDirectory(t *testing.T) {
	p := newSyntheticPeers(t)
	p.join("a", emptyCatalog)
	p.table.lookUp()
	restarted := p.arrival("a", emptyCatalog)
	restarted.Records[0].Name = "renamed"
	restarted.Records[0].Stamp.Incarnation++
	p.receive(restarted)
	if got := p.NodeName("a"); got != "renamed" {
		t.Errorf("a has the name %q, want renamed", got)
	}
}

func TestRestartedNodeMakesUpForPredecessor(t *testing.T) {
	c := newTestCluster(t)
	crashed := addMember(c, "crashed", gossip.Dead)
	restarted := addMember(c, "restarted", gossip.Alive)
	restarted.urls = crashed.urls
	c.table.census.update(restarted)
	c.condition.countMembers()
	if c.condition.alive != 2 || c.condition.failed != 0 {
		t.Errorf("got %d alive and %d failed nodes, want 2 and 0", c.condition.alive, c.condition.failed)
	}
	c.forget(crashed)
	c.forget(restarted)
	if census := c.table.census; len(census.listedAt)+len(census.aliveAt)+len(census.named) > 0 {
		t.Errorf("an empty table has the census %+v", census)
	}
}

func TestConditionTakesNoLockAndDoesNotAllocate(t *testing.T) {
	c := newTestCluster(t)
	c.table.mu.Lock()
	defer c.table.mu.Unlock()
	allocations := allocs.PerRun(t, 100, func() {
		c.publishCondition()
		_ = c.Condition()
	})
	if allocations != 0 {
		t.Errorf("publishing and reading an unchanged condition allocates %v times, want 0", allocations)
	}
}

func TestNodeWithSeedsIsIsolatedBeforeStart(t *testing.T) {
	c := newTestCluster(t)
	c.node.Config.Peers = []string{"ws://seed.invalid"}
	c.Configured()
	want := Condition{Isolated: true, CutOff: true, MissesNodes: true, Joining: true, Alive: 1}
	if got := c.Condition(); got != want {
		t.Errorf("Condition() = %+v, want %+v", got, want)
	}
}
