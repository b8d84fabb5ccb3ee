package mpregtest

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/httpapi"
)

const (
	// waitTimeout is the timeout for startup and convergence. It is generous so that tests pass on
	// a busy machine.
	waitTimeout = time.Minute

	// The polling interval starts short, for small clusters, and grows to keep polling cheap in
	// large ones.
	firstPause, lastPause = time.Millisecond, 50 * time.Millisecond

	// mostDoubts limits the length of the failure message, because every pair of nodes may
	// disagree.
	mostDoubts = 20
)

// WaitConverged waits until every running node has an accurate view of the nodes that it can reach,
// directly or through others, including their functions and resources. Nodes that are stopped,
// killed, frozen or in another partition must no longer be listed as alive or suspect. An isolated
// node cannot confirm a failure, so it may still list them as suspect. The views of frozen nodes
// are ignored. WaitConverged also waits until nodes and clients have noticed their lost
// connections, and until nodes that are joining pass their readiness probe.
//
// Call it after Kill, Restart, Partition, Register, SetResources or SetWeight before relying on the
// change across the cluster. A client may still need to reconnect afterwards; see
// [mpreg.Client.Ready].
//
// If the cluster does not converge within a minute, WaitConverged calls t.Fatal with the
// discrepancies.
func (c *Cluster) WaitConverged() {
	c.t.Helper()
	timeout, stop := after(waitTimeout)
	defer stop()
	agreed := false
	for pause := firstPause; ; pause = min(2*pause, lastPause) {
		mismatches := c.mismatches()
		switch {
		case len(mismatches) > 0:
			agreed = false
		case agreed:
			return
		default:
			// Right after Heal or Thaw, nodes may still agree on the old state because they
			// have not read the held messages. In a bubble they read them when time advances,
			// so check twice.
			agreed, pause = true, firstPause
		}
		paused, _ := after(pause)
		select {
		case <-paused:
		case <-timeout:
			if agreed {
				return
			}
			slices.Sort(mismatches)
			if more := len(mismatches) - mostDoubts; more > 0 {
				mismatches = append(mismatches[:mostDoubts], fmt.Sprintf("and %d more", more))
			}
			c.t.Fatalf("mpregtest: cluster did not converge within %v:\n  %s", waitTimeout, strings.Join(mismatches, "\n  "))
		}
	}
}

// after returns a channel that is closed when d has passed. It avoids timer channels because
// the race detector crashes when two goroutines of a bubble use them concurrently
// (golang/go#78156).
func after(d time.Duration) (passed <-chan struct{}, stop func() bool) {
	c := make(chan struct{})
	return c, time.AfterFunc(d, func() { close(c) }).Stop
}

// mismatches lists the discrepancies between the nodes' views and the actual cluster.
func (c *Cluster) mismatches() []string {
	gone := c.former()
	mismatches := unnoticed(c.clients)
	var views []view
	var hosts []*host
	for _, node := range c.nodes {
		p, running := node.current()
		if !running {
			continue
		}
		// Check lost connections first: until they are noticed, messages buffered on them can
		// restore a node that the view has already dropped.
		mismatches = append(mismatches, unnoticed(p.host)...)
		select {
		case <-p.done:
			mismatches = append(mismatches, fmt.Sprintf("%s stopped serving: %v", node.host, p.err))
		default:
			views, hosts = append(views, newView(node.host, p.server)), append(hosts, p.host)
		}
	}
	for i, part := range c.network.parts(hosts) {
		views[i].part = part
	}
	for _, v := range views {
		if v.part != noPart {
			mismatches = append(mismatches, v.mismatches(views, gone)...)
		}
	}
	return mismatches
}

// unnoticed lists the lost connections that h has not closed yet.
func unnoticed(h *host) (mismatches []string) {
	for _, conn := range h.open() {
		if conn.lost() {
			mismatches = append(mismatches, fmt.Sprintf("%s has not noticed that its connection to %s was lost", h.name, conn.remote))
		}
	}
	return mismatches
}

// former returns a snapshot of c.gone.
func (c *Cluster) former() map[string]string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.gone)
}

// view is one node's view of the membership.
type view struct {
	name    string
	id      string
	part    int               // its connected component, or noPart
	members map[string]string // the registrations of alive members, by ID
	joining bool              // it has met its peers, but is not ready yet
	suspect []string          // the names of suspect members
}

func newView(name string, s *mpreg.Server) view {
	v := view{name: name, id: s.ID(), members: make(map[string]string)}
	probe := httptest.NewRecorder()
	s.ServeReady(probe, httptest.NewRequestWithContext(context.Background(), http.MethodGet, "/readyz", nil))
	v.joining = strings.HasPrefix(probe.Body.String(), httpapi.Exchanging)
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

// mismatches lists the errors in v. gone maps the IDs of stopped or killed servers to node names.
func (v view) mismatches(others []view, gone map[string]string) (mismatches []string) {
	if v.joining {
		mismatches = append(mismatches, v.name+" is not ready yet")
	}
	alone := true
	for _, other := range others {
		if mismatch := v.mismatch(other); mismatch != "" {
			mismatches = append(mismatches, mismatch)
		}
		alone = alone && (other.id == v.id || other.part != v.part)
	}
	if !alone { // an isolated node cannot tell whether the others failed or it is cut off
		for _, name := range v.suspect {
			mismatches = append(mismatches, fmt.Sprintf("%s still suspects %s", v.name, name))
		}
	}
	for id := range v.members {
		if name, ok := gone[id]; ok {
			mismatches = append(mismatches, fmt.Sprintf("%s still lists the stopped or killed %s as alive", v.name, name))
		}
	}
	return mismatches
}

// mismatch describes the error in v's entry for other, or returns "".
func (v view) mismatch(other view) string {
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

// offer formats a member's registrations for comparisons and failure messages.
func offer(m mpreg.Member) string {
	functions := make([]string, len(m.Functions))
	for i, f := range m.Functions {
		functions[i] = f.Name + fmt.Sprintf("%q", slices.Sorted(slices.Values(f.Locs)))
	}
	slices.Sort(functions)
	return fmt.Sprintf("resources %q, weight %q, functions %s", slices.Sorted(slices.Values(m.Resources)), m.Weight, strings.Join(functions, " "))
}
