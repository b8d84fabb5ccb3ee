package wire

import (
	"encoding/binary"
	"slices"
)

// tableWriter encodes a catalog or delta. Strings and loc sets are interned in leading
// tables and referenced by index. Index 0 is the implicit empty string or set. The zero
// value is ready to use.
type tableWriter struct {
	strings map[string]int // one-based indexes
	sets    map[string]int // one-based indexes, keyed by encoded set

	stringTable, setTable, body []byte

	tlvs     []byte
	tlvCount byte
}

// str interns s and writes its index.
func (t *tableWriter) str(s string) { t.uvarint(t.intern(s)) }

// set interns list, preserving its order, and writes its index.
func (t *tableWriter) set(list []string) {
	if len(list) == 0 {
		t.uvarint(0)
		return
	}
	from := len(t.setTable)
	t.setTable = binary.AppendUvarint(t.setTable, uint64(len(list)))
	for _, s := range list {
		t.setTable = binary.AppendUvarint(t.setTable, uint64(t.intern(s)))
	}
	n := t.sets[string(t.setTable[from:])]
	if n == 0 {
		if t.sets == nil {
			t.sets = make(map[string]int)
		}
		n = len(t.sets) + 1
		t.sets[string(t.setTable[from:])] = n
	} else {
		t.setTable = t.setTable[:from]
	}
	t.uvarint(n)
}

func (t *tableWriter) uvarint(n int) { t.body = binary.AppendUvarint(t.body, uint64(n)) }

// intern returns the index of s, adding it to the table if necessary.
func (t *tableWriter) intern(s string) int {
	if s == "" {
		return 0
	}
	s = toValidUTF8(s)
	if n := t.strings[s]; n > 0 {
		return n
	}
	if t.strings == nil {
		t.strings = make(map[string]int)
	}
	t.stringTable = binary.AppendUvarint(t.stringTable, uint64(len(s)))
	t.stringTable = append(t.stringTable, s...)
	t.strings[s] = len(t.strings) + 1
	return len(t.strings)
}

// moveToTLV makes the end of the body, from start, the value of a TLV.
func (t *tableWriter) moveToTLV(tag byte, start int) {
	value := t.body[start:]
	t.tlvs = binary.AppendUvarint(append(t.tlvs, tag), uint64(len(value)))
	t.tlvs = append(t.tlvs, value...)
	t.tlvCount++
	t.body = t.body[:start]
}

// appendTo appends the version, the tables, the body and the TLV list.
func (t *tableWriter) appendTo(dst []byte) []byte {
	dst = slices.Grow(dst, 16+len(t.stringTable)+len(t.setTable)+len(t.body)+len(t.tlvs))
	dst = binary.AppendUvarint(append(dst, catalogVersion), uint64(len(t.strings)))
	dst = append(dst, t.stringTable...)
	dst = binary.AppendUvarint(dst, uint64(len(t.sets)))
	dst = append(dst, t.setTable...)
	dst = append(dst, t.body...)
	return append(append(dst, t.tlvCount), t.tlvs...)
}
