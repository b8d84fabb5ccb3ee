package gossip_test

import (
	"fmt"
	"slices"
	"strings"

	"github.com/mpreg/mpreg/internal/gossip"
	"github.com/mpreg/mpreg/internal/wire"
)

// stampOf returns the stamp that belongs to a member's state.
func stampOf(m gossip.Member) wire.Stamp {
	s := wire.Stamp{Incarnation: m.Incarnation, Version: m.Version}
	switch m.State {
	case gossip.Dead:
		s.State = wire.Dead
	case gossip.Left:
		s.State = wire.Left
	}
	return s
}

// converged reports whether every process has exactly these processes in its view, with
// their current stamps and, if requested, their metadata. It starts at the process that
// differed last time.
func (o *oracle) converged(group []*process, metadata bool) bool {
	for i := range group {
		i = (i + o.badAt) % len(group)
		if why := o.diffView(group[i], group, metadata); why != "" {
			o.badAt = i
			return false
		}
	}
	return true
}

// diffView returns what is wrong with the view of one process, or "".
func (o *oracle) diffView(p *process, group []*process, metadata bool) string {
	if !p.alive || p.frozen {
		return "does not run"
	}
	if n := p.machine.Stats().Live; n != len(group) {
		return fmt.Sprintf("holds %d nodes for live, not %d", n, len(group))
	}
	for _, q := range group {
		if why := p.diffMember(q, metadata); why != "" {
			return fmt.Sprintf("of %v: %s", q, why)
		}
	}
	return ""
}

// diffMember describes how p's record of q is wrong, or returns "".
func (p *process) diffMember(q *process, metadata bool) string {
	m, known := p.machine.Member(q.id)
	own, _ := q.machine.Member(q.id)
	switch {
	case !known:
		return "unknown"
	case m.State != gossip.Alive:
		return fmt.Sprintf("%v since %v ago (%v; its own word %v)", m.State, p.clock()-m.Since, stampOf(m), stampOf(own))
	case stampOf(m) != stampOf(own) || m.AnnouncedVersion != own.AnnouncedVersion:
		return fmt.Sprintf("%v metadata %d, not %v metadata %d", stampOf(m), m.AnnouncedVersion, stampOf(own), own.AnnouncedVersion)
	case !slices.Equal(m.URLs, q.host.urls):
		return fmt.Sprintf("URLs %v", m.URLs)
	}
	if !metadata || p == q {
		return ""
	}
	if m.MetadataVersion != own.AnnouncedVersion {
		return fmt.Sprintf("has body %d of %d", m.MetadataVersion, own.AnnouncedVersion)
	}
	serial, content, err := contentOf(m.Parts, m.Functions)
	if err != nil {
		return err.Error()
	}
	if serial != q.serial || content != q.content {
		return fmt.Sprintf("has content %d of process %d, not %d of process %d", content, serial, q.content, q.serial)
	}
	return ""
}

// report describes the processes whose views are wrong, for a failure.
func (o *oracle) report(group []*process) string {
	var b strings.Builder
	ids := make(map[string]bool, len(group))
	for _, q := range group {
		ids[q.id] = true
	}
	shown := 0
	for _, p := range group {
		why := o.diffView(p, group, true)
		if why == "" {
			continue
		}
		if shown++; shown > 8 {
			b.WriteString("\n\t…")
			break
		}
		fmt.Fprintf(&b, "\n\t%v (urls %v, %d links): %s", p, p.host.urls, len(p.links), why)
		for _, id := range p.machine.Members() {
			if m, _ := p.machine.Member(id); !ids[id] && (m.State == gossip.Alive || m.State == gossip.Suspect) {
				fmt.Fprintf(&b, "; holds %.8s for %v, which is gone", id, m.State)
			}
		}
		for _, q := range group {
			if why := p.diffMember(q, true); why != "" {
				fmt.Fprintf(&b, "; %v (linked %t): %s", q, p.links[q.id] != nil, why)
			}
		}
		fmt.Fprintf(&b, "; %+v", p.machine.Stats())
	}
	return b.String()
}

// checkLimits checks that machines in a stable cluster hold only member records, and no
// more links than the rings need. Under load, 3 s scheduling delays cause occasional
// suspicions.
func (o *oracle) checkLimits(group []*process) {
	hidden := 0
	for _, p := range group {
		if len(p.host.urls) == 0 {
			hidden++
		}
	}
	for _, p := range group {
		s := p.machine.Stats()
		if s.Live != len(group) || s.Suspects != 0 && o.w.wire.loss == 0 && o.w.load == 0 || s.Pulling != 0 {
			o.fail("%v at peace: %+v", p, s)
		}
		if s.Members > len(group)+s.Tombstones || s.Members > o.w.started {
			o.fail("%v holds %d records of %d nodes that ever were", p, s.Members, o.w.started)
		}
		if s.Early > 256 {
			o.fail("%v keeps %d early reports", p, s.Early)
		}
		// Above the full mesh a node has links to two neighbors on each of four rings,
		// to nodes that take it for a neighbor because a nearer node can't be reached,
		// and to the hidden nodes.
		if limit := 16 + 8 + hidden; len(p.links) > limit {
			o.fail("%v has %d links in a cluster of %d", p, len(p.links), len(group))
		}
	}
}
