package cluster

import (
	"errors"
	"reflect"
	"slices"
	"testing"

	"github.com/mpreg/mpreg/internal/rpc"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

func addLink(t *testing.T, c *Cluster, id string, incarnation int64, dialed bool) *fakeSession {
	t.Helper()
	s := &fakeSession{Link: Link{dialed: dialed, Peer: rpc.New(nil, "", nil), ended: make(chan struct{})}}
	s.session = s
	if err := c.AddLink(&s.Link, &wire.Hello{Node: id, Incarnation: incarnation}); err != nil {
		t.Fatal(err)
	}
	return s
}

func TestSimultaneousDialsKeepLinkOfLowerID(t *testing.T) {
	for _, id := range []string{"a", "z"} { // below and above the local ID
		c := newTestCluster(t)
		keep, drop := addLink(t, c, id, 1, false), addLink(t, c, id, 1, true)
		c.HandleGossip(&keep.Link, new(wire.Gossip), 0)
		if c.node.ID < id {
			keep, drop = drop, keep
		}
		if c.ByID(id).Link() != &keep.Link {
			t.Errorf("peer %s: the wrong link carries calls", id)
		}
		if len(keep.goaways) != 0 || !slices.Equal(drop.goaways, []wire.GoawayReason{wire.GoawayDuplicate}) {
			t.Errorf("peer %s: GOAWAYs = %v and %v, want one on the duplicate", id, keep.goaways, drop.goaways)
		}
	}
}

func TestLinkLifecycle(t *testing.T) {
	c := newTestCluster(t)
	s := addLink(t, c, "a", 1, false)
	for _, step := range []struct {
		name string
		do   func()
		want []string
	}{
		{"unconfirmed", func() {}, nil},
		{"gossip", func() { c.HandleGossip(&s.Link, new(wire.Gossip), 0) }, []string{"a"}},
		{"silent", func() { c.markSilent("a", new(effects)) }, nil},
		{"resumed", func() { c.ActivityResumed(&s.Link) }, []string{"a"}},
		{"retired", func() { c.RetireLink(&s.Link) }, nil},
	} {
		step.do()
		if got := c.List.LinkedNodes(); !slices.Equal(got, step.want) {
			t.Errorf("%s: LinkedNodes = %q, want %q", step.name, got, step.want)
		}
	}
	if _, err := c.ByID("a").Do(t.Context(), new(wire.Request), nil); !errors.Is(err, ErrNoLink) {
		t.Errorf("Do = %v, want ErrNoLink", err)
	}
	c.RemoveLink(&s.Link, nil)
	if c.ByID("a") != nil {
		t.Error("a member unknown to gossip outlived its last link")
	}
}

func TestRestartAbortsOldLinks(t *testing.T) {
	c := newTestCluster(t)
	old, current := addLink(t, c, "a", 1, true), addLink(t, c, "a", 2, true)
	if !errors.Is(old.aborted, errReplaced) {
		t.Errorf("old link aborted with %v, want errReplaced", old.aborted)
	}
	if c.ByID("a").Link() != &current.Link {
		t.Error("the new link does not carry calls")
	}
}

func TestCheckHello(t *testing.T) {
	c := newTestCluster(t)
	addLink(t, c, "a", 2, true)
	for _, tt := range []struct {
		id          string
		incarnation int64
		want        *rpcerr.Error
	}{
		{"b", 1, nil},
		{"a", 2, nil},
		{"a", 1, errIDTaken("a")},
		{"self", 1, errIDTaken("self")},
		{"self", c.node.Started.UnixMilli(), errSelf},
	} {
		if got := c.CheckHello(&wire.Hello{Node: tt.id, Incarnation: tt.incarnation}); !reflect.DeepEqual(got, tt.want) {
			t.Errorf("CheckHello(%s, %d) = %v, want %v", tt.id, tt.incarnation, got, tt.want)
		}
	}
	c.Close()
	if err := c.CheckHello(&wire.Hello{Node: "b"}); err == nil || err.Code != rpcerr.Unavailable {
		t.Errorf("CheckHello after Close = %v, want Unavailable", err)
	}
}

// TestBestLinkStaysVisible: calls read the best link without the lock, so choosing it again must not hide it.
func TestBestLinkStaysVisible(t *testing.T) {
	c := newTestCluster(t)
	addLink(t, c, "a", 1, true)
	m := c.ByID("a")
	done := make(chan struct{})
	go func() {
		defer close(done)
		for range 20_000 {
			c.table.mu.Lock()
			m.chooseBest(c.node.ID)
			c.table.mu.Unlock()
		}
	}()
	defer func() { <-done }()
	for range 200_000 {
		if m.Link() == nil {
			t.Fatal("the member had no link for a moment")
		}
	}
}

func TestProbesStopOnQuietLinksThatAreNotConfirmed(t *testing.T) {
	quiet := delivery{quietTicks: 1}
	for name, test := range map[string]struct {
		link *Link
		want bool
	}{
		"dialed and quiet":       {&Link{dialed: true, delivery: quiet}, true},
		"gossiped and quiet":     {&Link{gossiped: true, delivery: quiet}, true},
		"no gossip and quiet":    {&Link{delivery: quiet}, false},
		"no gossip, but data":    {&Link{}, true},
		"silent and quiet":       {&Link{dialed: true, silent: true, delivery: quiet}, false},
		"silent, but data again": {&Link{dialed: true, silent: true}, true},
	} {
		test.link.member = new(Member)
		if got := test.link.needsProbe(); got != test.want {
			t.Errorf("%s: needsProbe = %v, want %v", name, got, test.want)
		}
	}
}
