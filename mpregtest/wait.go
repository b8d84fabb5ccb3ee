package mpregtest

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/mpreg/mpreg"
)

const (
	// patience is how long nodes may take to do what they must. It is meant for
	// a busy machine: a shorter limit would fail there.
	patience = time.Minute

	// The pause between two looks at the nodes grows from a length that suits a
	// small cluster in memory to one that costs little in a large cluster.
	firstPause, lastPause = time.Millisecond, 50 * time.Millisecond

	// mostDoubts bounds the length of a failure: in a cluster of 50 nodes any
	// two may disagree.
	mostDoubts = 20
)

// WaitConverged waits until each running node knows exactly which other nodes
// run, and what functions and resources they offer. This is about the nodes
// that it can reach, directly or through others: a node must no longer take for
// alive a node that was stopped or killed, is frozen, or is in another part of
// a divided network. Nor may it merely suspect that a node is gone, unless it
// is left alone, since it can't tell then. WaitConverged also waits until nodes
// and clients have noticed which connections were lost. What a frozen node
// knows does not count.
//
// A test has to wait for this after a Kill, a Restart, a Partition, a Register
// or a SetResources before it can count on the change everywhere. A client may
// then still have to connect anew; its Ready method waits for that.
//
// The test fails at once if that takes more than a minute. The failure says
// which node does not know which.
func (c *Cluster) WaitConverged() {
	c.t.Helper()
	timeout, stop := after(patience)
	defer stop()
	agreed := false
	for pause := firstPause; ; pause = min(2*pause, lastPause) {
		doubts := c.doubts()
		switch {
		case len(doubts) > 0:
			agreed = false
		case agreed:
			return
		default:
			// After a Heal or a Thaw, nodes may still agree on the state before
			// it, and have held messages to read. In a bubble they read them
			// when time goes on.
			agreed, pause = true, firstPause
		}
		paused, _ := after(pause)
		select {
		case <-paused:
		case <-timeout:
			if agreed {
				return
			}
			slices.Sort(doubts)
			if more := len(doubts) - mostDoubts; more > 0 {
				doubts = append(doubts[:mostDoubts], fmt.Sprintf("and %d more", more))
			}
			c.t.Fatalf("mpregtest: cluster did not converge within %v:\n  %s", patience, strings.Join(doubts, "\n  "))
		}
	}
}

// after returns a channel that is closed when d has passed. The channels of
// time's own timers don't work in bubbles: the race detector crashes when two
// goroutines of a bubble look at such channels at once (golang/go#78156).
func after(d time.Duration) (passed <-chan struct{}, stop func() bool) {
	c := make(chan struct{})
	return c, time.AfterFunc(d, func() { close(c) }).Stop
}

// doubts says where the nodes' knowledge of each other is wrong.
func (c *Cluster) doubts() []string {
	gone := c.former()
	doubts := unnoticed(c.clients)
	var views []view
	var hosts []*host
	for _, node := range c.nodes {
		p, running := node.current()
		if !running {
			continue
		}
		// Lost connections are checked first: until they are all noticed,
		// messages that came in on them can bring back a node that the view
		// lacks already.
		doubts = append(doubts, unnoticed(p.host)...)
		select {
		case <-p.done:
			doubts = append(doubts, fmt.Sprintf("%s stopped serving: %v", node.host, p.err))
		default:
			views, hosts = append(views, newView(node.host, p.server)), append(hosts, p.host)
		}
	}
	for i, part := range c.network.parts(hosts) {
		views[i].part = part
	}
	for _, v := range views {
		if v.part != noPart {
			doubts = append(doubts, v.doubts(views, gone)...)
		}
	}
	return doubts
}

// unnoticed says which connections of a host are lost and still in use.
func unnoticed(h *host) (doubts []string) {
	for _, conn := range h.open() {
		if conn.lost() {
			doubts = append(doubts, fmt.Sprintf("%s has not noticed that its connection to %s was lost", h.name, conn.remote))
		}
	}
	return doubts
}

// former returns the ids of servers that no longer run, with the names of their
// nodes. It is a copy: servers that end later are not in it.
func (c *Cluster) former() map[string]string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.gone)
}

// view is what a node knows of the nodes that are alive.
type view struct {
	name    string
	id      string
	part    int               // of the network, or noPart
	members map[string]string // what the members offer, by their ids
	suspect []string          // the names of nodes that it suspects to be gone
}

func newView(name string, s *mpreg.Server) view {
	v := view{name: name, id: s.ID(), members: make(map[string]string)}
	for _, m := range s.Members() {
		switch m.State {
		case mpreg.MemberAlive:
			v.members[m.ID] = offer(m)
		case mpreg.MemberSuspect:
			v.suspect = append(v.suspect, m.Name)
		}
	}
	return v
}

// doubts says what a node does not know correctly yet about the others. gone
// has the names of nodes whose servers no longer run, by the servers' ids.
func (v view) doubts(others []view, gone map[string]string) (doubts []string) {
	alone := true
	for _, other := range others {
		if doubt := v.doubt(other); doubt != "" {
			doubts = append(doubts, doubt)
		}
		alone = alone && (other.id == v.id || other.part != v.part)
	}
	if !alone { // a node that is alone can't tell whether the others are gone, or itself is cut off
		for _, name := range v.suspect {
			doubts = append(doubts, fmt.Sprintf("%s still suspects %s", v.name, name))
		}
	}
	for id := range v.members {
		if name, ok := gone[id]; ok {
			doubts = append(doubts, fmt.Sprintf("%s still lists the stopped or killed %s as alive", v.name, name))
		}
	}
	return doubts
}

// doubt says what a node does not know correctly yet about another node, if
// anything.
func (v view) doubt(other view) string {
	known, ok := v.members[other.id]
	switch {
	case v.part == other.part && !ok:
		return fmt.Sprintf("%s has not discovered %s", v.name, other.name)
	case v.part == other.part && known != other.members[other.id]:
		return fmt.Sprintf("%s has outdated registrations for %s: got\n    %s\n  want\n    %s",
			v.name, other.name, known, other.members[other.id])
	case v.part == other.part || !ok:
		return ""
	case other.part == noPart:
		return fmt.Sprintf("%s still lists the frozen %s as alive", v.name, other.name)
	}
	return fmt.Sprintf("%s still lists the unreachable %s as alive", v.name, other.name)
}

// offer describes what a member offers, for comparisons and for failures.
func offer(m mpreg.Member) string {
	functions := make([]string, len(m.Functions))
	for i, f := range m.Functions {
		functions[i] = f.Name + fmt.Sprintf("%q", slices.Sorted(slices.Values(f.Locs)))
	}
	slices.Sort(functions)
	return fmt.Sprintf("resources %q, functions %s", slices.Sorted(slices.Values(m.Resources)), strings.Join(functions, " "))
}
