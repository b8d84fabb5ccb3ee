package gossip_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/mpreg/mpreg/internal/gossip"
	"github.com/mpreg/mpreg/internal/wire"
)

// epoch is the incarnation of the machines and records in these tests.
const epoch = 1_000_000

// fixture holds a machine under test, its clock and its accumulated output.
type fixture struct {
	id   string
	m    *gossip.Machine
	now  time.Duration
	mute map[string]bool // silent peers; all other links are always active
	up   []string
	out  gossip.Output
}

func newFixture(id string, edit ...func(*gossip.Config)) *fixture {
	cfg := gossip.Config{
		ID: id, Name: id, URLs: []string{urlOf(id)}, Incarnation: epoch, Metadata: "body of " + id,
		Merge: concatenate, Rand: rand.New(rand.NewPCG(1, 2)),
	}
	for _, e := range edit {
		e(&cfg)
	}
	l := &fixture{id: id, m: gossip.New(0, cfg), mute: make(map[string]bool)}
	l.collect()
	return l
}

// concatenate merges metadata whose deltas append to it.
func concatenate(parts []string) (string, error) { return strings.Join(parts, ""), nil }

func urlOf(id string) string { return "ws://" + id }

// recordOf returns the record of a live node that can be dialed.
func recordOf(id string, version uint64) wire.Record {
	return wire.Record{
		ID: id, Name: id, URLs: []string{urlOf(id)}, MetadataVersion: epoch,
		Stamp: wire.Stamp{Incarnation: epoch, Version: version},
	}
}

func ids(n int) []string {
	out := make([]string, n)
	for i := range out {
		out[i] = fmt.Sprintf("n%03d", i)
	}
	return out
}

func (l *fixture) collect() gossip.Output {
	o := l.m.TakeOutput()
	l.out.Sends = append(l.out.Sends, o.Sends...)
	l.out.Dials = append(l.out.Dials, o.Dials...)
	l.out.Silent = append(l.out.Silent, o.Silent...)
	l.out.Unused = append(l.out.Unused, o.Unused...)
	l.out.Events = append(l.out.Events, o.Events...)
	l.out.Warnings = append(l.out.Warnings, o.Warnings...)
	return o
}

// advance lets time pass, and calls the machine as its owner does.
func (l *fixture) advance(d time.Duration) {
	for end := l.now + d; l.now < end; {
		l.now = min(end, max(l.m.NextDeadline(), l.now))
		for _, id := range l.up {
			if !l.mute[id] {
				l.m.MarkActive(id, l.now)
			}
		}
		l.m.Advance(l.now)
		l.collect()
	}
}

// link brings links up.
func (l *fixture) link(peers ...string) {
	for _, id := range peers {
		l.up = append(l.up, id)
		l.m.LinkUp(l.now, id)
	}
	l.collect()
}

func (l *fixture) drop(id string, loss gossip.DownReason) {
	l.up = slices.DeleteFunc(l.up, func(u string) bool { return u == id })
	l.m.LinkDown(l.now, id, loss)
	l.collect()
}

// deliver passes a message to the machine.
func (l *fixture) deliver(from string, g *wire.Gossip) {
	l.m.Receive(l.now, from, g)
	l.collect()
}

// addPeers links the machine to the nodes and delivers their records from the first.
func (l *fixture) addPeers(nodes ...string) {
	l.link(nodes[0])
	var g wire.Gossip
	for _, id := range nodes {
		g.Records = append(g.Records, recordOf(id, 1))
	}
	l.deliver(nodes[0], &g)
	l.link(nodes[1:]...)
}

func (l *fixture) member(id string) gossip.Member {
	m, _ := l.m.Member(id)
	return m
}

func (l *fixture) state(id string) gossip.State { return l.member(id).State }

// stamp returns the machine's own stamp.
func (l *fixture) stamp() (int64, uint64) {
	m := l.member(l.id)
	return m.Incarnation, m.Version
}

// events returns the events about a node since the last call, and forgets all others.
func (l *fixture) events(id string) []gossip.EventKind {
	var kinds []gossip.EventKind
	for _, e := range l.out.Events {
		if e.ID == id {
			kinds = append(kinds, e.Kind)
		}
	}
	l.out.Events = nil
	return kinds
}

// sentTo merges the messages sent to a node since the last call for that node.
func (l *fixture) sentTo(to string) *wire.Gossip {
	var all wire.Gossip
	sends := l.out.Sends
	l.out.Sends = nil
	for _, s := range sends {
		if s.To != to {
			l.out.Sends = append(l.out.Sends, s)
			continue
		}
		g := s.Gossip
		all.Records = append(all.Records, g.Records...)
		all.Reports = append(all.Reports, g.Reports...)
		all.Pulls = append(all.Pulls, g.Pulls...)
		all.Metadata = append(all.Metadata, g.Metadata...)
		all.Summaries = append(all.Summaries, g.Summaries...)
		all.Changes = append(all.Changes, g.Changes...)
		all.Missing = append(all.Missing, g.Missing...)
		all.Wanted = append(all.Wanted, g.Wanted...)
		all.Confirmations = append(all.Confirmations, g.Confirmations...)
		if g.Digest != nil {
			all.Digest = g.Digest
		}
		if g.Tick != nil {
			all.Tick = g.Tick
		}
	}
	return &all
}

// exchange runs the machines for a while, delivering all messages every millisecond.
func exchange(d time.Duration, labs ...*fixture) {
	byID := make(map[string]*fixture)
	for _, l := range labs {
		byID[l.id] = l
	}
	deliver := func() {
		for moved := true; moved; {
			moved = false
			for _, l := range labs {
				sends := l.out.Sends
				l.out.Sends = nil
				for _, s := range sends {
					if to := byID[s.To]; to != nil {
						to.deliver(l.id, s.Gossip)
						moved = true
					}
				}
			}
		}
	}
	for passed := time.Duration(0); passed < d; passed += time.Millisecond {
		deliver()
		for _, l := range labs {
			l.advance(time.Millisecond)
		}
	}
	deliver()
}
