package gossip

import (
	"maps"
	"slices"

	"github.com/mpreg/mpreg/internal/wire"
)

// outbox is a link's pending output. It holds IDs rather than messages, so TakeOutput
// sends the latest state and the view bounds its size.
type outbox struct {
	// updates maps the ID of each changed record to the metadata version that the peer
	// has, or 0 if unknown.
	updates     map[string]uint64
	reports     []wire.Report
	pulls       []wire.Pull
	responses   map[string]request // by the ID of the node whose metadata the peer has pulled
	lacking     []string
	sendBuckets bool
	digestMask  uint64   // buckets to include in a digest
	wanted      []uint64 // keys of the records to request
	sendTick    bool

	confirmations []wire.Confirmation
}

// addRecord queues a record for a peer that has metadata version base. If it is already
// queued, the lower version wins.
func (o *outbox) addRecord(id string, base uint64) {
	if before, ok := o.updates[id]; !ok || base < before {
		o.updates[id] = base
	}
}

// A request is what a pull says about its sender.
type request struct {
	base           uint64 // the version of the metadata that it has, or 0
	acceptsSummary bool
}

// addResponse queues a node's metadata.
func (o *outbox) addResponse(id string, req request) {
	if o.responses == nil {
		o.responses = make(map[string]request)
	}
	o.responses[id] = req
}

// markDue makes the next TakeOutput drain the outbox of l.
func (m *Machine) markDue(l *link) { l.due, m.due = true, true }

// scheduleFlush schedules sending the pending updates. After an idle period the flush is
// immediate, so a single update is not delayed at every hop; otherwise updates are
// batched.
func (m *Machine) scheduleFlush() { m.flushAt = min(m.flushAt, max(m.now, m.flushedAt+flushInterval)) }

// flush marks every link with pending updates as due.
func (m *Machine) flush() {
	m.flushAt, m.flushedAt = never, m.now
	for _, l := range m.links.sorted {
		if len(l.updates)+len(l.reports)+len(l.pulls)+len(l.confirmations) > 0 {
			m.markDue(l)
		}
	}
}

// TakeOutput returns and clears the accumulated output.
func (m *Machine) TakeOutput() Output {
	if m.flushAt <= m.now {
		m.flush()
	}
	out := m.out
	m.out = Output{}
	if !m.due {
		return out
	}
	m.due = false
	var bulk []Send
	for _, l := range m.links.sorted {
		if !l.due {
			continue
		}
		l.due = false
		p := packer{to: l.id, sends: bulk}
		m.packResponses(&p, l) // first, because it adds to the control messages
		bulk = p.finish()
		p = packer{to: l.id, sends: out.Sends}
		m.packControl(&p, l)
		out.Sends = p.finish()
		l.outbox = outbox{updates: l.updates}
		clear(l.updates)
	}
	out.Sends = append(out.Sends, bulk...)
	return out
}

// packControl packs everything except pulled metadata. Records precede the reports that may
// refer to them. The tick is last, because its hash covers the rest.
func (m *Machine) packControl(p *packer, l *link) {
	var buf [32]string
	ids := slices.AppendSeq(buf[:0], maps.Keys(l.updates))
	slices.Sort(ids)
	for i, id := range ids {
		r := m.view.byID[id]
		if r == nil {
			continue
		}
		h := r.header(l.updates[id])
		g := p.reserve(40 + len(h.ID) + len(h.Name) + totalLen(h.URLs) + 2*len(h.URLs) + totalLen(h.Deltas) + 2*len(h.Deltas))
		g.Records = append(slices.Grow(g.Records, min(len(ids)-i, len(buf))), h)
	}
	for _, r := range l.reports {
		g := p.reserve(20 + len(r.Subject) + len(r.By))
		g.Reports = append(g.Reports, r)
	}
	for _, x := range l.pulls {
		g := p.reserve(10 + len(x.ID))
		g.Pulls = append(g.Pulls, x)
	}
	for _, id := range l.lacking {
		g := p.reserve(2 + len(id))
		g.Missing = append(g.Missing, id)
	}
	for _, key := range l.wanted {
		g := p.reserve(8)
		g.Wanted = append(g.Wanted, key)
	}
	for _, c := range l.confirmations {
		g := p.reserve(10 + len(c.ID))
		g.Confirmations = append(g.Confirmations, c)
	}
	if l.digestMask != 0 {
		m.packDigest(p, l.digestMask)
	}
	if l.sendBuckets {
		p.reserve(8 * wire.GossipBuckets).Buckets = slices.Clone(m.view.buckets[:])
	}
	if l.sendTick {
		p.reserve(14).Tick = &wire.Tick{Root: m.view.root, Want: l.needed(), Load: m.load}
	}
}

// packResponses packs the metadata that the peer has pulled.
func (m *Machine) packResponses(p *packer, l *link) {
	for _, id := range slices.Sorted(maps.Keys(l.responses)) {
		r := m.view.byID[id]
		if r == nil || !m.packResponse(p, l, r) {
			l.lacking = append(l.lacking, id)
		}
	}
}

// packResponse packs the deltas that the peer has missed, or else a summary or all of r's
// metadata. It reports false if there is nothing to send.
func (m *Machine) packResponse(p *packer, l *link, r *record) bool {
	md, req := &r.meta, l.responses[r.id]
	if md.version <= req.base {
		return false
	}
	reserve := func(texts []string, extra int) *wire.Gossip {
		size := 12 + extra + len(r.id) + totalLen(texts) + 2*len(texts)
		if size > maxPushedBytes {
			l.addRecord(r.id, md.version) // a peer that has an older record would discard the response
		}
		return p.reserve(size)
	}
	if deltas := md.deltasSince(req.base, wire.MaxChanges, md.budget()); req.base != 0 && deltas != nil {
		g := reserve(deltas, 0)
		g.Changes = append(g.Changes, wire.Changes{ID: r.id, Version: md.version, Deltas: deltas})
		return true
	}
	if !md.fitsResponse() && !m.compact(r) {
		return false
	}
	if req.acceptsSummary && md.isReplica() {
		body := wire.Metadata{ID: r.id, Version: md.version, Parts: slices.Clip(md.parts)}
		g := reserve(body.Parts, len(wire.FunctionsDigest{}))
		g.Summaries = append(g.Summaries, wire.MetadataSummary{Metadata: body, Functions: md.list.Digest()})
		return true
	}
	parts, err := md.wholeParts()
	if err != nil {
		return false
	}
	g := reserve(parts, 0)
	g.Metadata = append(g.Metadata, wire.Metadata{ID: r.id, Version: md.version, Parts: parts})
	return true
}

// header returns the wire form of r for a peer that has metadata version base.
func (r *record) header(base uint64) wire.Record {
	h := wire.Record{ID: r.id, Name: r.name, URLs: r.urls, Stamp: r.stamp, MetadataVersion: r.announced}
	if s := r.suspicion; s != nil && s.rumor.Compare(h.Stamp) > 0 {
		h.Stamp = s.rumor
	}
	if h.Stamp.Live() && r.meta.version == r.announced {
		h.Deltas = r.meta.deltasSince(base, maxPushedDeltas, maxPushedBytes)
	}
	return h
}

// maxMessageBytes is the approximate message size limit. Larger messages would delay
// calls on the same link.
const maxMessageBytes = 32 << 10

// packer splits the output for one peer into messages.
type packer struct {
	to     string
	sends  []Send
	gossip *wire.Gossip
	size   int
}

// reserve returns the message to add n bytes to, starting a new one if necessary.
func (p *packer) reserve(n int) *wire.Gossip {
	if p.gossip != nil && p.size+n > maxMessageBytes {
		p.finish()
	}
	if p.gossip == nil {
		p.gossip, p.size = new(wire.Gossip), 0
	}
	p.size += n
	return p.gossip
}

// finish completes the current message and returns all messages so far.
func (p *packer) finish() []Send {
	if p.gossip != nil {
		p.sends = append(p.sends, Send{p.to, p.gossip})
		p.gossip = nil
	}
	return p.sends
}
