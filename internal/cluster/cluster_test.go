package cluster

import (
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/mpreg/mpreg/internal/config"
	"github.com/mpreg/mpreg/internal/gossip"
	"github.com/mpreg/mpreg/internal/nodestate"
	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/resultstore"
	"github.com/mpreg/mpreg/internal/rpc"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/wire"
)

func TestMain(m *testing.M) { testkit.Main(m) }

func newTestCluster(t testing.TB) *Cluster {
	t.Helper()
	cfg, err := config.Resolve(config.Config{}, new(config.ServerOptions))
	if err != nil {
		t.Fatal(err)
	}
	node := nodestate.New("self")
	node.Configure(cfg, config.ServerOptions{})
	c := New(node, registry.NewLocal(new(registry.Registry), &node.Local, nil), new(resultstore.Store))
	t.Cleanup(c.Close)
	return c
}

// TestUnreadableDelta checks that one undecodable delta rejects its whole batch, so that the routes
// stay consistent with the catalog.
func TestUnreadableDelta(t *testing.T) {
	c := newTestCluster(t)
	m := c.table.ensureMember("A")
	m.name, m.offers.catalog = "a", &wire.Catalog{Functions: []wire.Offer{{Name: "f"}}}
	c.catalogs.syncRoutes(m)
	good, err := wire.AppendDelta(nil, &wire.Delta{Added: []wire.Offer{{Name: "ghost"}}})
	if err != nil {
		t.Fatal(err)
	}
	c.catalogs.update(m, nil, nil, []string{string(good), "\xff"})
	if c.Routes.Has("ghost") {
		t.Errorf("ghost has a route, and the catalog has %v", m.offers.catalog.Functions)
	}
	m.state = gossip.Dead
	c.catalogs.syncRoutes(m)
	if c.Routes.Has("f") {
		t.Error("a dead node has a route")
	}
}

// TestWatcherMerges checks which single event a slow watcher gets after several events
// about one node.
func TestWatcherMerges(t *testing.T) {
	for _, test := range []struct {
		events []gossip.EventKind
		want   MemberEventKind
	}{
		{[]gossip.EventKind{gossip.Joined, gossip.Updated}, MemberJoined},
		{[]gossip.EventKind{gossip.Joined, gossip.Suspected}, MemberJoined},
		{[]gossip.EventKind{gossip.Joined, gossip.Suspected, gossip.Recovered}, MemberJoined},
		{[]gossip.EventKind{gossip.Joined, gossip.Died}, MemberDied},
		{[]gossip.EventKind{gossip.Suspected, gossip.Updated}, MemberSuspected},
		{[]gossip.EventKind{gossip.Suspected, gossip.Recovered}, MemberRecovered},
		{[]gossip.EventKind{gossip.Updated, gossip.Suspected}, MemberSuspected},
		{[]gossip.EventKind{gossip.Died, gossip.Joined}, MemberJoined},
		{[]gossip.EventKind{gossip.Joined, gossip.Departed}, MemberDeparted},
	} {
		c := newTestCluster(t)
		w := c.watchers.add()
		m := c.table.ensureMember("A")
		m.known = true
		for _, kind := range test.events {
			c.watchers.publish(kind, m)
		}
		if e, ok := c.watchers.nextEvent(w); !ok || e.Kind != test.want {
			t.Errorf("%v: got %q, want %q", test.events, e.Kind, test.want)
		}
	}
}

// TestWatcherForgets checks that waiting events are removed when the cluster forgets
// their node.
func TestWatcherForgets(t *testing.T) {
	c := newTestCluster(t)
	w := c.watchers.add()
	for _, id := range []string{"A", "B"} {
		m := c.table.ensureMember(id)
		m.known = true
		c.watchers.publish(gossip.Died, m)
	}
	c.handleEvent(gossip.Event{Kind: gossip.Forgotten, ID: "A"}, new(effects))
	if want := []string{"B"}; !slices.Equal(w.order, want) || len(w.events) != 1 {
		t.Errorf("%q wait, want %q", w.order, want)
	}
	if c.table.members["A"] != nil {
		t.Error("the forgotten node is still in the table, which would grow with every restart")
	}
}

// TestSharedAddress checks that an address stays a seed as long as one of two names leads
// to it.
func TestSharedAddress(t *testing.T) {
	const shared = "wss://10.0.0.1:1"
	s := &seeds{
		names: []string{"wss://a:1", "wss://b:1"}, resolved: make(map[string][]string), hosts: make(map[string]string),
		outcomes: make(map[string]seedOutcome), failures: make(map[string]error), resolvedAt: make(map[string]time.Time),
	}
	s.recordLookup("wss://a:1", []string{shared}, nil)
	s.recordLookup("wss://b:1", []string{shared}, nil)
	s.recordDial(shared, "A", time.Now(), nil)
	s.recordLookup("wss://b:1", []string{"wss://10.0.0.2:1"}, nil)
	if got := s.hosts[shared]; got != "wss://a:1" || s.outcomes[shared].node != "A" {
		t.Errorf("it is of %q, and led to %q", got, s.outcomes[shared].node)
	}
	s.recordLookup("wss://a:1", nil, nil)
	if got, ok := s.hosts[shared]; ok || len(s.outcomes) > 0 {
		t.Errorf("it is of %q, and led to %v", got, s.outcomes)
	}
}

// TestUnusedOfTwoLinks checks that gossip moves to another link to the node when an
// unused link is retired.
func TestUnusedOfTwoLinks(t *testing.T) {
	c := newTestCluster(t)
	c.table.machine = gossip.New(0, gossip.Config{ID: c.node.ID, Rand: rand.New(rand.NewPCG(1, 1))})
	m := c.table.ensureMember("zz")
	first := &fakeSession{Link: Link{member: m, gossiped: true, seq: 1, ended: make(chan struct{})}}
	second := &fakeSession{Link: Link{member: m, gossiped: true, seq: 2, ended: make(chan struct{})}}
	for _, s := range []*fakeSession{first, second} {
		s.Peer = rpc.New(nil, "", nil)
	}
	first.session, second.session = first, second
	m.links = []*Link{&first.Link, &second.Link}
	m.chooseBest(c.node.ID)
	m.gossipLink = m.best.Load()
	c.table.machine.LinkUp(0, m.ID)
	c.table.retireUnused(m.ID, new(effects))
	if m.best.Load() != &first.Link || m.gossipLink != &first.Link || !second.retired {
		t.Errorf("gossip goes over link %d, calls over %d", m.gossipLink.seq, m.best.Load().seq)
	}
}

// TestJoinedIsAccepted checks that a link is accepted before other goroutines can see it. A link
// retired earlier would never close.
func TestJoinedIsAccepted(t *testing.T) {
	c := newTestCluster(t)
	m := c.table.ensureMember("A")
	m.incarnation = 1
	old := &fakeSession{Link: Link{member: m, ended: make(chan struct{})}}
	old.session = old
	m.links = []*Link{&old.Link}
	s := &fakeSession{Link: Link{dialed: true, ended: make(chan struct{})}}
	s.session = s
	s.Peer = rpc.New(nil, "", nil)
	old.mu.Lock() // blocks AddLink when it aborts old
	joined := make(chan *rpcerr.Error)
	go func() { joined <- c.AddLink(&s.Link, &wire.Hello{Node: "A", Incarnation: 2}) }()
	for m.best.Load() != &s.Link {
		runtime.Gosched()
	}
	c.table.mu.Lock() // AddLink has released it
	if !s.Peer.Accepted() {
		t.Error("the link is used, and can't be retired")
	}
	c.table.mu.Unlock()
	old.mu.Unlock()
	if err := <-joined; err != nil {
		t.Error(err)
	}
}

// fakeSession records how its link was ended. Abort blocks while mu is held.
type fakeSession struct {
	Link
	mu      sync.Mutex
	aborted error
	goaways []wire.GoawayReason
}

func (s *fakeSession) Abort(cause error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.aborted = cause
}

func (s *fakeSession) Retire(reason wire.GoawayReason, _ string) {
	s.goaways = append(s.goaways, reason)
}

func (*fakeSession) CloseIfIdle() {}

func (*fakeSession) PendingCalls() int { return 0 }
