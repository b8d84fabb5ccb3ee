package wire

import (
	"fmt"
	"math"
	"slices"
)

// Gossip writes a GOSSIP frame. It returns an *rpcerr.Error if the peer would reject g.
func (f *Frame) Gossip(g *Gossip) error {
	if err := g.validate(); err != nil {
		return f.abort(frameError(KindGossip, err))
	}
	f.begin(KindGossip, 0)
	c := coder{w: f}
	c.gossip(g)
	return nil
}

// DecodeGossip decodes and validates the body of a GOSSIP frame. Entries alias neither
// body nor each other, because records are long-lived and must not pin the frame. Errors
// are of type *rpcerr.Error.
func DecodeGossip(body []byte) (*Gossip, error) {
	c := coder{r: frameReader{kind: KindGossip, data: body}}
	g := new(Gossip)
	c.gossip(g)
	if c.r.err != nil {
		return nil, c.r.err
	}
	if err := g.validate(); err != nil {
		return nil, frameError(KindGossip, err)
	}
	return g, nil
}

func (c *coder) gossip(g *Gossip) {
	bases := pullsIfAny(g.Pulls, func(p Pull) bool { return p.Base != 0 })
	accepts := pullsIfAny(g.Pulls, func(p Pull) bool { return p.AcceptsSummary })
	for c.beginSections(); c.nextPass(); {
		if c.tlv(1, "tick", g.Tick != nil) {
			c.tick(part(c, &g.Tick))
		}
		if c.tlv(2, "records", len(g.Records) > 0) {
			for i := range list(c, &g.Records, 8) {
				c.record(&g.Records[i])
			}
		}
		if c.tlv(3, "reports", len(g.Reports) > 0) {
			for i := range list(c, &g.Reports, 7) {
				c.report(&g.Reports[i])
			}
		}
		if c.tlv(4, "pulls", len(g.Pulls) > 0) {
			for i := range list(c, &g.Pulls, 3) {
				c.pull(&g.Pulls[i])
			}
		}
		if c.tlv(5, "bodies", len(g.Metadata) > 0) {
			for i := range list(c, &g.Metadata, 5) {
				c.metadata(&g.Metadata[i])
			}
		}
		if c.tlv(6, "lacking", len(g.Missing) > 0) {
			c.raws(&g.Missing)
		}
		if c.tlv(7, "buckets", len(g.Buckets) > 0) {
			c.buckets(&g.Buckets)
		}
		if c.tlv(8, "digest", g.Digest != nil) {
			c.digest(part(c, &g.Digest))
		}
		if c.tlv(9, "wanted", len(g.Wanted) > 0) {
			for i := range list(c, &g.Wanted, 8) {
				c.u64(&g.Wanted[i])
			}
		}
		if c.tlv(11, "confirmations", len(g.Confirmations) > 0) {
			for i := range list(c, &g.Confirmations, 4) {
				c.confirmation(&g.Confirmations[i])
			}
		}
		if c.tlv(13, "bases", len(bases) > 0) {
			for i := range list(c, &bases, 1) {
				c.uvarint(&bases[i].Base)
			}
		}
		if c.tlv(14, "changes", len(g.Changes) > 0) {
			for i := range list(c, &g.Changes, 4) {
				c.changes(&g.Changes[i])
			}
		}
		if c.tlv(15, "sending", g.Sending > 0) {
			c.uvarint(&g.Sending)
		}
		if c.tlv(16, "outages", g.Outages != "") {
			c.opaque(&g.Outages)
		}
		if c.tlv(17, "token", g.Token != "") {
			c.opaque(&g.Token)
		}
		if c.tlv(18, "summaries", len(g.Summaries) > 0) {
			c.summaries(&g.Summaries)
		}
		if c.tlv(19, "accepts", len(accepts) > 0) {
			for i := range list(c, &accepts, 1) {
				c.option(&accepts[i].AcceptsSummary)
			}
		}
	}
	for i := range c.perPull("bases", bases, g) {
		set(c, &g.Pulls[i].Base, bases[i].Base)
	}
	for i := range c.perPull("accepts", accepts, g) {
		set(c, &g.Pulls[i].AcceptsSummary, accepts[i].AcceptsSummary)
	}
}

// pullsIfAny returns the entries of a section that adds a field to each pull, or nil if no pull has the field. Such
// fields have their own sections, because a pull has a fixed layout.
func pullsIfAny(pulls []Pull, has func(Pull) bool) []Pull {
	if slices.ContainsFunc(pulls, has) {
		return pulls
	}
	return nil
}

// perPull returns the entries of such a section, or fails if they do not match the pulls of g.
func (c *coder) perPull(field string, entries []Pull, g *Gossip) []Pull {
	if len(entries) > 0 && len(entries) != len(g.Pulls) {
		c.r.fail(field, "has %d entries, must have one for each of %d pulls", len(entries), len(g.Pulls))
		return nil
	}
	return entries
}

func (c *coder) tick(t *Tick) {
	c.u64(&t.Root)
	n := min(t.Load, math.MaxUint64/2)*2 + uint64(btoi(t.Want))
	c.uvarint(&n)
	set(c, t, Tick{Root: t.Root, Want: n&1 != 0, Load: n / 2})
}

func (c *coder) record(r *Record) {
	c.raw(&r.ID)
	c.raw(&r.Name)
	c.raws(&r.URLs)
	c.stampAndVersion(&r.Stamp, &r.MetadataVersion)
	c.raws(&r.Deltas)
}

func (c *coder) report(r *Report) {
	c.raw(&r.Subject)
	c.stamp(&r.Stamp)
	c.raw(&r.By)
	c.option(&r.Hard)
}

func (c *coder) metadata(m *Metadata) {
	c.raw(&m.ID)
	c.uvarint(&m.Version)
	c.raws(&m.Parts)
}

func (c *coder) summaries(p *[]MetadataSummary) {
	for i := range list(c, p, 5+len(FunctionsDigest{})) {
		s := &(*p)[i]
		c.metadata(&s.Metadata)
		c.fixed(s.Functions[:], "is truncated: a digest is 32 bytes")
	}
}

func (c *coder) confirmation(x *Confirmation) {
	c.raw(&x.ID)
	c.uvarint(&x.Version)
	c.option(&x.Response)
}

func (c *coder) changes(x *Changes) {
	c.raw(&x.ID)
	c.uvarint(&x.Version)
	c.raws(&x.Deltas)
}

func (c *coder) pull(p *Pull) {
	c.raw(&p.ID)
	c.option(&p.Wait)
}

func (c *coder) buckets(hashes *[]uint64) {
	const size = GossipBuckets * 8
	if c.reading() {
		if n := c.r.left(); n != size {
			c.require(false, fmt.Sprintf("has %d bytes, must have %d", n, size))
		}
		*hashes = make([]uint64, GossipBuckets)
	}
	for i := range *hashes {
		c.u64(&(*hashes)[i])
	}
}

func (c *coder) digest(d *Digest) {
	c.u64(&d.Buckets)
	for i := range list(c, &d.Entries, 11) {
		e := &d.Entries[i]
		c.u64(&e.Key)
		c.stampAndVersion(&e.Stamp, &e.MetadataVersion)
	}
}

// stampAndVersion codes a node's stamp and metadata version. The version starts at the
// incarnation and usually stays close to it, so their signed difference fits in one byte.
func (c *coder) stampAndVersion(s *Stamp, version *uint64) {
	c.stamp(s)
	ahead := int64(*version) - s.Incarnation
	n := uint64(ahead<<1 ^ ahead>>63)
	c.uvarint(&n)
	set(c, version, uint64(s.Incarnation)+(n>>1^-(n&1)))
}

// stamp codes s, with the state in the low bits of the version.
func (c *coder) stamp(s *Stamp) {
	number(c, &s.Incarnation, math.MaxUint64)
	n := s.Version<<2 | uint64(s.State)
	c.uvarint(&n)
	set(c, s, Stamp{Incarnation: s.Incarnation, Version: n >> 2, State: State(n & 3)})
}
