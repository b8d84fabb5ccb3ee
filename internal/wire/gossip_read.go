package wire

import "encoding/binary"

// DecodeGossip decodes and validates the body of a GOSSIP frame. Entries alias neither
// body nor each other, because records are long-lived and must not pin the frame. Errors
// are of type *rpcerr.Error.
func DecodeGossip(body []byte) (*Gossip, error) {
	d := frameReader{kind: KindGossip, data: body}
	g := new(Gossip)
	d.sections(g)
	if d.err != nil {
		return nil, d.err
	}
	if err := g.validate(); err != nil {
		return nil, frameError(KindGossip, err)
	}
	return g, nil
}

// sectionNames lists the known sections. Each may appear at most once per frame.
var sectionNames = [...]string{
	sectionTick: "tick", sectionRecords: "records", sectionReports: "reports", sectionPulls: "pulls",
	sectionMetadata: "bodies", sectionMissing: "lacking", sectionBuckets: "buckets", sectionDigest: "digest",
	sectionWanted: "wanted", sectionConfirm: "confirmations", sectionBases: "bases", sectionChanges: "changes",
	sectionSending: "sending", sectionOutages: "outages", sectionToken: "token",
}

func (d *frameReader) sections(g *Gossip) {
	var seen uint64 // bitmask of sections
	var bases []uint64
	for d.left() > 0 {
		tag, content := d.uvarint("sections"), d.bytes("sections")
		if tag >= uint64(len(sectionNames)) || sectionNames[tag] == "" {
			continue
		}
		if seen&(1<<tag) != 0 {
			d.fail(sectionNames[tag], "is duplicated")
			return
		}
		seen |= 1 << tag
		rest := d.rest()
		d.reset(content)
		if tag == sectionBases {
			bases = readSection(d, sectionNames[tag], 1, (*frameReader).base)
		} else {
			d.section(g, tag)
		}
		if d.end(); d.err != nil {
			return
		}
		d.reset(rest)
	}
	d.setBases(g.Pulls, bases)
}

// setBases completes the pulls with their bases. Those have a section of their own, because
// released nodes reject a pull with another field.
func (d *frameReader) setBases(pulls []Pull, bases []uint64) {
	if len(bases) > 0 && len(bases) != len(pulls) {
		d.fail("bases", "has %d entries, must have one for each of %d pulls", len(bases), len(pulls))
		return
	}
	for i, base := range bases {
		pulls[i].Base = base
	}
}

// section reads one section. The unread bytes must be exactly its content.
func (d *frameReader) section(g *Gossip, tag uint64) {
	field := sectionNames[tag]
	switch tag {
	case sectionTick:
		g.Tick = d.tick(field)
	case sectionRecords:
		g.Records = readSection(d, field, 8, (*frameReader).record)
	case sectionReports:
		g.Reports = readSection(d, field, 7, (*frameReader).report)
	case sectionPulls:
		g.Pulls = readSection(d, field, 3, (*frameReader).pull)
	case sectionMetadata:
		g.Metadata = readSection(d, field, 5, (*frameReader).metadata)
	case sectionMissing:
		g.Missing = d.rawStrings(field)
	case sectionBuckets:
		g.Buckets = d.buckets(field)
	case sectionDigest:
		g.Digest = &Digest{Buckets: d.u64(field)}
		g.Digest.Entries = readSection(d, field, 11, (*frameReader).digestEntry)
	case sectionWanted:
		g.Wanted = readSection(d, field, 8, (*frameReader).wanted)
	case sectionConfirm:
		g.Confirmations = readSection(d, field, 4, (*frameReader).confirmation)
	case sectionChanges:
		g.Changes = readSection(d, field, 4, (*frameReader).changes)
	case sectionSending:
		g.Sending = d.uvarint(field)
	case sectionOutages:
		g.Outages = d.takeRest()
	case sectionToken:
		g.Token = d.takeRest()
	}
}

// takeRest reads and copies the unread bytes.
func (d *frameReader) takeRest() string {
	rest := string(d.rest())
	d.reset(nil)
	return rest
}

// readSection reads a list whose entries take at least minSize bytes each.
func readSection[T any](d *frameReader, field string, minSize int, read func(*frameReader, string, *T)) []T {
	n := d.count(field, minSize)
	if n == 0 {
		return nil
	}
	list := make([]T, n)
	for i := range list {
		if read(d, field, &list[i]); d.err != nil {
			return nil
		}
	}
	return list
}

func (d *frameReader) tick(field string) *Tick {
	t := &Tick{Root: d.u64(field)}
	n := d.uvarint(field)
	t.Want, t.Load = n&1 != 0, n/2
	return t
}

func (d *frameReader) record(field string, r *Record) {
	r.ID, r.Name, r.URLs = d.rawString(field), d.rawString(field), d.rawStrings(field)
	r.Stamp, r.MetadataVersion = d.stampAndVersion(field)
	r.Deltas = d.rawStrings(field)
}

func (d *frameReader) report(field string, r *Report) {
	r.Subject, r.Stamp, r.By = d.rawString(field), d.stamp(field), d.rawString(field)
	r.Hard = d.u8(field)&reportHard != 0
}

func (d *frameReader) pull(field string, p *Pull) {
	p.ID = d.rawString(field)
	p.Wait = d.u8(field)&pullWait != 0
}

func (d *frameReader) confirmation(field string, c *Confirmation) {
	c.ID = d.rawString(field)
	c.Version = d.uvarint(field)
	c.Response = d.u8(field)&confirmResponse != 0
}

func (d *frameReader) metadata(field string, m *Metadata) {
	m.ID, m.Version, m.Parts = d.rawString(field), d.uvarint(field), d.rawStrings(field)
}

func (d *frameReader) base(field string, version *uint64) { *version = d.uvarint(field) }

func (d *frameReader) changes(field string, c *Changes) {
	c.ID = d.rawString(field)
	c.Version = d.uvarint(field)
	c.Deltas = d.rawStrings(field)
}

func (d *frameReader) digestEntry(field string, e *DigestEntry) {
	e.Key = d.u64(field)
	e.Stamp, e.MetadataVersion = d.stampAndVersion(field)
}

func (d *frameReader) wanted(field string, key *uint64) { *key = d.u64(field) }

// buckets reads a hash for each of the GossipBuckets.
func (d *frameReader) buckets(field string) []uint64 {
	const size = 8
	if d.left() != GossipBuckets*size {
		d.fail(field, "has %d bytes, must have %d", d.left(), GossipBuckets*size)
		return nil
	}
	hashes := make([]uint64, GossipBuckets)
	for i := range hashes {
		hashes[i] = d.u64(field)
	}
	return hashes
}

// stampAndVersion is the inverse of Frame.stampAndVersion.
func (d *frameReader) stampAndVersion(field string) (s Stamp, version uint64) {
	s = d.stamp(field)
	n := d.uvarint(field)
	return s, uint64(s.Incarnation) + (n>>1 ^ -(n & 1))
}

// stamp reads a stamp without validating it.
func (d *frameReader) stamp(field string) Stamp {
	incarnation, n := d.uvarint(field), d.uvarint(field)
	return Stamp{Incarnation: int64(incarnation), Version: n >> 2, State: State(n & 3)}
}

// rawString reads a string without UTF-8 validation, for binary data and for fields that
// are validated later.
func (d *frameReader) rawString(field string) string { return string(d.bytes(field)) }

// rawStrings reads a list of raw strings.
func (d *frameReader) rawStrings(field string) []string {
	n := d.count(field, 1)
	if n == 0 {
		return nil
	}
	list := make([]string, n)
	for i := range list {
		if list[i] = d.rawString(field); d.err != nil {
			return nil
		}
	}
	return list
}

// u64 reads a fixed-width little-endian integer, such as a hash.
func (d *frameReader) u64(field string) uint64 {
	const size = 8
	if d.left() < size {
		d.fail(field, "is truncated")
		return 0
	}
	n := binary.LittleEndian.Uint64(d.rest())
	d.pos += size
	return n
}
