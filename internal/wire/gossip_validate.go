package wire

import (
	"fmt"

	"github.com/mpreg/mpreg/internal/rpcerr"
)

// validate enforces the gossip limits. It runs before encoding and after decoding, so both
// peers reject the same frames.
func (g *Gossip) validate() *rpcerr.Error {
	if n := g.entries(); n > MaxEntries {
		return limitError("entries", MaxEntries, "lists have %d entries in total (limit %d)", n, MaxEntries)
	}
	var b fieldChecker
	b.lists(g)
	checkAll(&b, "records", g.Records, (*fieldChecker).record)
	checkAll(&b, "reports", g.Reports, (*fieldChecker).report)
	checkAll(&b, "pulls", g.Pulls, (*fieldChecker).pull)
	checkAll(&b, "bodies", g.Metadata, (*fieldChecker).metadata)
	checkAll(&b, "summaries", g.Summaries, (*fieldChecker).summary)
	checkAll(&b, "changes", g.Changes, (*fieldChecker).changes)
	checkAll(&b, "lacking", g.Missing, (*fieldChecker).missingID)
	checkAll(&b, "confirmations", g.Confirmations, (*fieldChecker).confirmation)
	if g.Digest != nil {
		checkAll(&b, "digest", g.Digest.Entries, (*fieldChecker).digestEntry)
	}
	return b.err
}

// checkAll checks the entries of list, stopping at the first error.
func checkAll[T any](b *fieldChecker, field string, list []T, check func(*fieldChecker, *T)) {
	for i := range list {
		if b.err != nil {
			return
		}
		b.at(field, i)
		check(b, &list[i])
	}
}

// entries returns the total number of list entries in g, as frameReader counts them.
func (g *Gossip) entries() int {
	n := len(g.Records) + len(g.Reports) + len(g.Pulls) + len(g.Metadata) + len(g.Missing) + len(g.Wanted) + len(g.Confirmations)
	for i := range g.Records {
		n += len(g.Records[i].URLs) + len(g.Records[i].Deltas)
	}
	for i := range g.Metadata {
		n += len(g.Metadata[i].Parts)
	}
	for i := range g.Summaries {
		n += 1 + len(g.Summaries[i].Parts)
	}
	for i := range g.Changes {
		n += 1 + len(g.Changes[i].Deltas)
	}
	if g.Digest != nil {
		n += len(g.Digest.Entries)
	}
	return n
}

// lists checks the lengths of the top-level lists of g.
func (b *fieldChecker) lists(g *Gossip) {
	b.atMost("records", len(g.Records), maxGossipList, "entries")
	b.atMost("reports", len(g.Reports), maxGossipList, "entries")
	b.atMost("pulls", len(g.Pulls), maxGossipList, "entries")
	b.atMost("bodies", len(g.Metadata), maxGossipList, "entries")
	b.atMost("summaries", len(g.Summaries), maxGossipList, "entries")
	b.atMost("changes", len(g.Changes), maxGossipList, "entries")
	b.atMost("lacking", len(g.Missing), maxGossipList, "entries")
	b.atMost("wanted", len(g.Wanted), maxGossipList, "entries")
	b.atMost("confirmations", len(g.Confirmations), maxGossipList, "entries")
	if g.Digest != nil {
		b.atMost("digest", len(g.Digest.Entries), maxGossipList, "entries")
	}
	if n := len(g.Buckets); n != 0 && n != GossipBuckets {
		b.fail("buckets", "has %d entries, must have %d", n, GossipBuckets)
	}
}

func (b *fieldChecker) record(r *Record) {
	b.id("id", r.ID)
	b.str("name", r.Name, maxNodeID)
	b.atMost("urls", len(r.URLs), maxURLs, "entries")
	for i, url := range r.URLs {
		if url == "" {
			b.fail(fmt.Sprintf("urls[%d]", i), "is empty")
		}
		b.str("urls", url, maxURL)
		if b.err != nil {
			return
		}
	}
	b.stamp(r.Stamp)
	b.number("body", r.MetadataVersion, MaxMetadataVersion)
	b.atMost("deltas", len(r.Deltas), maxDeltas, "entries")
	b.deltas("deltas", r.Deltas)
}

func (b *fieldChecker) report(r *Report) {
	b.id("subject", r.Subject)
	b.stamp(r.Stamp)
	b.id("by", r.By)
}

func (b *fieldChecker) pull(p *Pull) {
	b.id("id", p.ID)
	if p.Base != 0 {
		b.number("base", p.Base, MaxMetadataVersion)
	}
}

func (b *fieldChecker) changes(c *Changes) {
	b.id("id", c.ID)
	b.number("version", c.Version, MaxMetadataVersion)
	b.atMost("deltas", len(c.Deltas), MaxChanges, "entries")
}

func (b *fieldChecker) confirmation(c *Confirmation) {
	b.id("id", c.ID)
	b.number("version", c.Version, MaxMetadataVersion)
}

func (b *fieldChecker) missingID(id *string) { b.id("id", *id) }

func (b *fieldChecker) digestEntry(e *DigestEntry) {
	b.stamp(e.Stamp)
	b.number("body", e.MetadataVersion, MaxMetadataVersion)
}

func (b *fieldChecker) metadata(m *Metadata) {
	b.id("id", m.ID)
	b.number("version", m.Version, MaxMetadataVersion)
	if len(m.Parts) == 0 {
		b.fail("parts", "is empty")
		return
	}
	b.atMost("parts", len(m.Parts), maxParts, "entries")
	b.deltas("parts", m.Parts[1:])
}

func (b *fieldChecker) summary(s *MetadataSummary) { b.metadata(&s.Metadata) }

// deltas checks the sizes of encoded deltas. Only nodes that need a delta decode it.
func (b *fieldChecker) deltas(field string, list []string) {
	for _, delta := range list {
		b.atMost(field, len(delta), maxDelta, "bytes")
	}
}

func (b *fieldChecker) stamp(s Stamp) {
	if s.Incarnation < 1 || s.Incarnation > MaxIncarnation {
		b.fail("stamp.incarnation", "is %d, must be between 1 and %d", s.Incarnation, int64(MaxIncarnation))
	}
	b.number("stamp.version", s.Version, MaxVersion)
	if s.State > Left {
		b.fail("stamp.state", "is %d, must be at most %d", uint8(s.State), uint8(Left))
	}
}
