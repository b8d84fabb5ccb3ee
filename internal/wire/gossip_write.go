package wire

import (
	"encoding/binary"
	"math"
	"slices"
)

// Sections of a GOSSIP frame. Receivers skip unknown sections, whether odd or even.
const (
	sectionTick     = 1
	sectionRecords  = 2
	sectionReports  = 3
	sectionPulls    = 4
	sectionMetadata = 5
	sectionMissing  = 6
	sectionBuckets  = 7
	sectionDigest   = 8
	sectionWanted   = 9
	sectionConfirm  = 11
	sectionBases    = 13
	sectionChanges  = 14
	sectionSending  = 15
	sectionOutages  = 16
	sectionToken    = 17
)

// Option bits of reports, pulls and confirmations.
const (
	reportHard      = 1
	pullWait        = 1
	confirmResponse = 1
)

// Gossip writes a GOSSIP frame. It returns an *rpcerr.Error if the peer would reject g.
func (f *Frame) Gossip(g *Gossip) error {
	if err := g.validate(); err != nil {
		return f.abort(frameError(KindGossip, err))
	}
	f.begin(KindGossip, 0)
	f.tick(g.Tick)
	writeSection(f, sectionRecords, g.Records, (*Frame).record)
	writeSection(f, sectionReports, g.Reports, (*Frame).report)
	writeSection(f, sectionPulls, g.Pulls, (*Frame).pull)
	writeSection(f, sectionMetadata, g.Metadata, (*Frame).metadata)
	writeSection(f, sectionMissing, g.Missing, (*Frame).missingID)
	f.buckets(g.Buckets)
	f.digest(g.Digest)
	writeSection(f, sectionWanted, g.Wanted, (*Frame).wanted)
	writeSection(f, sectionConfirm, g.Confirmations, (*Frame).confirmation)
	if slices.ContainsFunc(g.Pulls, func(p Pull) bool { return p.Base != 0 }) {
		writeSection(f, sectionBases, g.Pulls, (*Frame).base)
	}
	writeSection(f, sectionChanges, g.Changes, (*Frame).changes)
	f.sending(g.Sending)
	f.stringSection(sectionOutages, g.Outages)
	f.stringSection(sectionToken, g.Token)
	return nil
}

// writeSection writes list as a section unless it is empty.
func writeSection[T any](f *Frame, tag uint64, list []T, write func(*Frame, *T)) {
	if len(list) == 0 {
		return
	}
	start := f.beginSection(tag)
	f.count(len(list))
	for i := range list {
		write(f, &list[i])
	}
	f.endSection(start)
}

// beginSection starts a section and reserves one byte for its length, so that short
// sections such as ticks never have to be moved.
func (f *Frame) beginSection(tag uint64) (start int) {
	f.uvarint(tag)
	f.buf = append(f.buf, 0)
	return len(f.buf)
}

// endSection writes the length of the section whose content begins at start, moving the
// content if the length needs more than one byte.
func (f *Frame) endSection(start int) {
	n := len(f.buf) - start
	if more := UvarintSize(n) - 1; more > 0 {
		f.buf = append(f.buf, make([]byte, more)...)
		copy(f.buf[start+more:], f.buf[start:start+n])
	}
	binary.PutUvarint(f.buf[start-1:], uint64(n))
}

func (f *Frame) tick(t *Tick) {
	if t == nil {
		return
	}
	start := f.beginSection(sectionTick)
	f.u64(t.Root)
	n := min(t.Load, math.MaxUint64/2) * 2
	if t.Want {
		n++
	}
	f.uvarint(n)
	f.endSection(start)
}

func (f *Frame) record(r *Record) {
	f.str(r.ID)
	f.str(r.Name)
	f.strs(r.URLs)
	f.stampAndVersion(r.Stamp, r.MetadataVersion)
	f.rawStrings(r.Deltas)
}

func (f *Frame) report(r *Report) {
	f.str(r.Subject)
	f.stamp(r.Stamp)
	f.str(r.By)
	f.option(r.Hard, reportHard)
}

func (f *Frame) pull(p *Pull) {
	f.str(p.ID)
	f.option(p.Wait, pullWait)
}

func (f *Frame) confirmation(c *Confirmation) {
	f.str(c.ID)
	f.uvarint(c.Version)
	f.option(c.Response, confirmResponse)
}

func (f *Frame) metadata(m *Metadata) {
	f.str(m.ID)
	f.uvarint(m.Version)
	f.rawStrings(m.Parts)
}

func (f *Frame) base(p *Pull) { f.uvarint(p.Base) }

func (f *Frame) changes(c *Changes) {
	f.str(c.ID)
	f.uvarint(c.Version)
	f.rawStrings(c.Deltas)
}

func (f *Frame) sending(n uint64) {
	if n == 0 {
		return
	}
	start := f.beginSection(sectionSending)
	f.uvarint(n)
	f.endSection(start)
}

// stringSection writes the bytes of s as a section unless it is empty.
func (f *Frame) stringSection(tag uint64, s string) {
	if s == "" {
		return
	}
	start := f.beginSection(tag)
	f.buf = append(f.buf, s...)
	f.endSection(start)
}

func (f *Frame) missingID(id *string) { f.str(*id) }

func (f *Frame) wanted(key *uint64) { f.u64(*key) }

func (f *Frame) buckets(hashes []uint64) {
	if len(hashes) == 0 {
		return
	}
	start := f.beginSection(sectionBuckets)
	for _, hash := range hashes {
		f.u64(hash)
	}
	f.endSection(start)
}

func (f *Frame) digest(d *Digest) {
	if d == nil {
		return
	}
	start := f.beginSection(sectionDigest)
	f.u64(d.Buckets)
	f.count(len(d.Entries))
	for i := range d.Entries {
		e := &d.Entries[i]
		f.u64(e.Key)
		f.stampAndVersion(e.Stamp, e.MetadataVersion)
	}
	f.endSection(start)
}

// stampAndVersion writes a node's stamp and metadata version. The version starts at the
// incarnation and usually stays close to it, so their difference fits in one byte.
func (f *Frame) stampAndVersion(s Stamp, version uint64) {
	f.stamp(s)
	f.buf = binary.AppendVarint(f.buf, int64(version)-s.Incarnation)
}

// stamp writes s, packing the state into the low bits of the version.
func (f *Frame) stamp(s Stamp) {
	f.uvarint(uint64(s.Incarnation))
	f.uvarint(s.Version<<2 | uint64(s.State))
}

// option writes an options byte with at most one bit set.
func (f *Frame) option(set bool, bit byte) {
	if !set {
		bit = 0
	}
	f.buf = append(f.buf, bit)
}

// rawStrings writes a list of strings that may contain binary data.
func (f *Frame) rawStrings(list []string) {
	f.count(len(list))
	for _, s := range list {
		f.count(len(s))
		f.buf = append(f.buf, s...)
	}
}

// u64 writes a fixed-width little-endian integer, such as a hash.
func (f *Frame) u64(n uint64) { f.buf = binary.LittleEndian.AppendUint64(f.buf, n) }
