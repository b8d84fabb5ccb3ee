package gossip_test

import (
	"fmt"
	"slices"
	"time"

	"github.com/mpreg/mpreg/internal/gossip"
	"github.com/mpreg/mpreg/internal/wire"
)

const (
	// grace is how long the effects of a cause may last: silence, the longest
	// suspicion, a tombstone that goes round, and a damped report.
	grace = 20 * time.Second

	// stallAllowed is the longest stop of a process after which no node may declare it
	// dead: silenceTimeout + quorumTimeout, minus a tick and the latencies.
	stallAllowed = 5 * time.Second

	// zombieAfter is how long after its end a node may still become live in a view that
	// had not heard of the end.
	zombieAfter = 90 * time.Second
)

// oracle compares the machines' views with the ground truth. Declaring a live node dead
// is a false positive unless one of these applies:
//
//   - Within grace, the node or its accuser was partitioned from at least a quarter of
//     the hosts, in either direction. Data delayed by TCP counts until it arrives.
//   - The node's process stalled for more than stallAllowed within grace.
//   - The process started within grace, and the death is that of its previous
//     incarnation.
//   - Messages are lost, which TCP does not allow.
type oracle struct {
	w          *world
	failures   []string
	deaths     int // deaths that machines reported
	wronged    int
	ended      map[string]time.Duration // by id: when its last process ended
	running    map[string][]*process
	exemptions []exemption // by host
	lax        bool        // several processes share an id, or records are forged
	badAt      int         // where converged last found a difference
	warnings   map[gossip.WarningKind]int
}

// exemption says until when nodes may declare the processes of a host dead.
type exemption struct {
	isCut  bool
	until  time.Duration
	froze  time.Duration // since when it is frozen
	stalls []stall
}

type stall struct{ end, length time.Duration }

// observation is a machine's last known record of a node.
type observation struct {
	stamp       wire.Stamp
	metaVersion uint64
}

func (o *oracle) init(w *world) {
	o.w = w
	o.ended, o.running = make(map[string]time.Duration), make(map[string][]*process)
	o.warnings = make(map[gossip.WarningKind]int)
}

// fail notes a broken invariant.
func (o *oracle) fail(format string, args ...any) {
	text := fmt.Sprintf("%v: "+format, append([]any{o.w.now.Round(time.Microsecond)}, args...)...)
	o.w.trace("FAILURE %s", text)
	if len(o.failures) < 20 {
		o.failures = append(o.failures, text)
	}
}

func (o *oracle) onBoot(p *process) {
	o.running[p.id] = append(o.running[p.id], p)
	delete(o.ended, p.id)
}

func (o *oracle) onExit(p *process) {
	left := slices.DeleteFunc(o.running[p.id], func(q *process) bool { return q == p })
	if o.running[p.id] = left; len(left) == 0 {
		if _, recorded := o.ended[p.id]; !recorded {
			o.ended[p.id] = o.w.now
		}
	}
}

// cutChanges is called first with the old cut and then with the new one.
func (o *oracle) cutChanges(cut func(from, to int) bool) {
	n := len(o.w.hosts)
	for a := range n {
		e := &o.exemptions[a]
		if e.isCut {
			e.until = max(e.until, o.w.now+grace)
		}
		count := 0
		for b := 0; cut != nil && b < n; b++ {
			if a != b && (cut(a, b) || cut(b, a)) {
				count++
			}
		}
		e.isCut = count > 0 && 4*count >= n-1
	}
}

// onStall notes when the last packet arrives that was held back for one of two hosts.
func (o *oracle) onStall(a, b *host, at time.Duration) {
	for _, h := range []*host{a, b} {
		if e := &o.exemptions[h.index]; e.isCut || o.w.now < e.until {
			e.until = max(e.until, at+grace)
		}
	}
}

func (o *oracle) onFreeze(p *process) { o.exemptions[p.host.index].froze = o.w.now }

func (o *oracle) onThaw(p *process) {
	e := &o.exemptions[p.host.index]
	e.stalls = slices.DeleteFunc(e.stalls, func(s stall) bool { return o.w.now-s.end > grace })
	e.stalls = append(e.stalls, stall{o.w.now, o.w.now - e.froze})
	sum := time.Duration(0)
	for _, s := range e.stalls {
		sum += s.length
	}
	if sum > stallAllowed {
		e.until = max(e.until, o.w.now+grace)
	}
}

func (o *oracle) hasCause(h *host) bool {
	e := o.exemptions[h.index]
	return e.isCut || o.w.now < e.until
}

func (o *oracle) onWarning(p *process, n gossip.Warning) {
	o.warnings[n.Kind]++
	p.w.trace("%v notes: %v of %.8s from %.8s", p, n.Kind, n.ID, n.From)
	if n.Kind == gossip.Malformed && !o.lax {
		o.fail("%v got a malformed message about %.8s from %.8s", p, n.ID, n.From)
	}
}

// event checks an event of a machine.
func (o *oracle) event(p *process, e gossip.Event) {
	m, known := p.machine.Member(e.ID)
	o.w.trace("%v: %v %.8s %v", p, e.Kind, e.ID, stampOf(m))
	if e.ID == p.id {
		o.fail("%v tells of itself: %v", p, e.Kind)
		return
	}
	if e.Kind == gossip.Forgotten {
		delete(p.seen, e.ID)
		return
	}
	if !known {
		o.fail("%v tells that %.8s %v, and does not know it", p, e.ID, e.Kind)
		return
	}
	now := observation{stampOf(m), m.AnnouncedVersion}
	was := p.seen[e.ID]
	p.seen[e.ID] = now
	if now.stamp.Compare(was.stamp) < 0 || now.stamp == was.stamp && now.metaVersion < was.metaVersion {
		o.fail("%v: an older record of %.8s replaced a newer: %v metadata %d after %v metadata %d", p, e.ID, now.stamp, now.metaVersion, was.stamp, was.metaVersion)
	}
	switch e.Kind {
	case gossip.Died:
		o.died(p, e.ID, now.stamp)
	case gossip.Joined:
		if at, gone := o.ended[e.ID]; gone && o.w.now-at > zombieAfter && !o.lax {
			o.fail("%v: %.8s joins as %v, %v after its end", p, e.ID, now.stamp, o.w.now-at)
		}
	}
}

func (o *oracle) died(p *process, id string, s wire.Stamp) {
	o.deaths++
	for _, q := range o.running[id] {
		if o.lax || q.frozen || q.leaving || o.w.now-q.started < grace || o.w.wire.loss > 0 || o.hasCause(q.host) || o.hasCause(p.host) {
			continue
		}
		o.wronged++
		o.fail("%v declares %v %v dead without cause, as %v", p, q, q.host.urls, s)
	}
}

// onSend checks the size of a message: large messages would delay small ones.
func (o *oracle) onSend(p *process, g *wire.Gossip, size int) {
	if o.lax {
		return
	}
	const limit = 40 << 10
	switch kindOf(g) {
	case kindTick:
		if size > 16 { // 14 bytes and a load of some hundreds
			o.fail("%v sends a tick of %d bytes", p, size)
		}
	case kindBody:
		if size > limit && len(g.Metadata) > 1 {
			o.fail("%v sends %d bodies in a message of %d bytes", p, len(g.Metadata), size)
		}
	default:
		if size > limit {
			o.fail("%v sends a message of %d bytes: %s", p, size, kindNames[kindOf(g)])
		}
	}
}
