package wire

import (
	"encoding/binary"
	"fmt"
	"math"
	"unicode/utf8"

	"github.com/mpreg/mpreg/internal/rpcerr"
)

// The names of catalogs and deltas in error messages, and the version of their encoding.
const (
	catalogLabel = "catalog"
	deltaLabel   = "catalog delta"

	catalogVersion = 1
)

// Option bits of offers and deltas.
const (
	offerIdempotent = 1
	offerSharded    = 1 << 61
	deltaResources  = 1

	offerFingerprintShift = 10
	offerNamesShift       = 42
	offerInputShift       = 50

	knownOfferOptions = offerIdempotent | offerSharded | math.MaxUint32<<offerFingerprintShift | math.MaxUint8<<offerNamesShift |
		uint64(offerInputBits)<<offerInputShift
)

// stringReader is like frameReader for string input. The strings that it returns alias the
// input, and errors are sticky.
type stringReader struct {
	label string // catalogLabel or deltaLabel, for errors
	rest  string
	err   *rpcerr.Error
}

func (d *stringReader) fail(field, format string, args ...any) {
	d.reject("field %q %s", field, fmt.Sprintf(format, args...))
}

func (d *stringReader) reject(format string, args ...any) {
	if d.err == nil {
		d.err = catalogError(d.label, errorf(rpcerr.InvalidRequest, format, args...))
	}
	d.rest = ""
}

// catalogError prefixes err with the label of the malformed catalog or delta.
func catalogError(label string, err *rpcerr.Error) *rpcerr.Error {
	wrapped := *err
	wrapped.Message = fmt.Sprintf("malformed %s: %s", label, err.Message)
	return &wrapped
}

func (d *stringReader) u8(field string) uint8 {
	if d.rest == "" {
		d.fail(field, "is truncated")
		return 0
	}
	b := d.rest[0]
	d.rest = d.rest[1:]
	return b
}

func (d *stringReader) uvarint(field string) uint64 {
	if d.rest != "" && d.rest[0] < 0x80 {
		b := d.rest[0]
		d.rest = d.rest[1:]
		return uint64(b)
	}
	return d.uvarintSlow(field)
}

// uvarintSlow handles multi-byte and malformed uvarints.
func (d *stringReader) uvarintSlow(field string) uint64 {
	var scratch [binary.MaxVarintLen64]byte
	n, size := binary.Uvarint(scratch[:copy(scratch[:], d.rest)])
	switch {
	case size > 0:
		d.rest = d.rest[size:]
		return n
	case size < 0 || len(d.rest) >= len(scratch):
		d.fail(field, "overflows 64 bits")
	default:
		d.fail(field, "is truncated")
	}
	return 0
}

// bytes reads a length-prefixed string.
func (d *stringReader) bytes(field string) string {
	n := d.uvarint(field)
	if n > uint64(len(d.rest)) {
		d.fail(field, "is truncated: %d bytes declared, %d remaining", n, len(d.rest))
		return ""
	}
	s := d.rest[:n]
	d.rest = d.rest[n:]
	return s
}

// count reads the length of a list whose entries take at least minSize bytes each. It
// fails if the remaining input is too short, so a bogus length causes no allocation.
func (d *stringReader) count(field string, minSize int) int {
	n := d.uvarint(field)
	if n > uint64(len(d.rest)/minSize) {
		d.fail(field, "is truncated: %d entries declared, %d bytes remaining", n, len(d.rest))
		return 0
	}
	return int(n)
}

// tableReader decodes a catalog or delta encoded by tableWriter.
type tableReader struct {
	stringReader
	strings []string // index 0 is the empty string
	sets    [][]string
	skipped bool // an option or a tag of a later version was ignored
}

// tables reads the leading version and tables.
func (d *tableReader) tables() {
	if version := d.u8("version"); version != catalogVersion {
		d.fail("version", "is %d, but only %d is supported", version, catalogVersion)
		return
	}
	const minStringSize, minSetSize = 2, 2
	n := d.count("strings", minStringSize)
	d.strings = make([]string, n+1)
	for i := range n {
		s := d.bytes("strings")
		if s == "" {
			d.fail("strings", "has an empty entry")
		} else if !utf8.ValidString(s) {
			d.fail("strings", "is not valid UTF-8")
		}
		if d.err != nil {
			return
		}
		d.strings[i+1] = s
	}
	n = d.count("sets", minSetSize)
	d.sets = make([][]string, n+1)
	for i := range n {
		d.sets[i+1] = d.members()
		if d.err != nil {
			return
		}
	}
}

// members reads a set of strings.
func (d *tableReader) members() []string {
	n := d.count("sets", 1)
	if n == 0 {
		d.fail("sets", "has an empty entry")
		return nil
	}
	list := make([]string, n)
	for i := range list {
		list[i] = d.str("sets")
		if d.err != nil {
			return nil
		}
	}
	return list
}

// str reads an index into the string table and resolves it.
func (d *tableReader) str(field string) string {
	n := d.uvarint(field)
	if n < uint64(len(d.strings)) {
		return d.strings[n]
	}
	d.fail(field, "has out-of-range string index %d", n)
	return ""
}

// set reads an index into the set table and resolves it.
func (d *tableReader) set(field string) []string {
	n := d.uvarint(field)
	if n < uint64(len(d.sets)) {
		return d.sets[n]
	}
	d.fail(field, "has out-of-range set index %d", n)
	return nil
}

// catalogTags holds the known TLVs of a catalog or delta.
type catalogTags struct {
	departures     []Departure
	setsDepartures bool // they are a whole list rather than edits
	certificates   []Certificate
	slots          []uint16
	weight         Weight
}

// tags reads the final TLVs.
func (d *tableReader) tags() (tags catalogTags) {
	const minSize = 2
	for range d.count("tlvs", minSize) {
		tag := d.uvarint("tlvs")
		value := d.bytes("tlvs")
		switch {
		case d.err != nil:
			return catalogTags{}
		case tag == tagDepartures, tag == tagDepartureEdits && d.label == deltaLabel:
			tags.departures = readTLV(d, value, d.departures)
			tags.setsDepartures = tag == tagDepartures
		case tag == tagCertificates:
			tags.certificates = readTLV(d, value, d.certificates)
		case tag == tagSlots:
			tags.slots = readTLV(d, value, d.slots)
		case tag == tagWeight && d.label == catalogLabel:
			tags.weight = readTLV(d, value, d.weight)
		case tag%2 == 0:
			d.fail("tlvs", "has unknown required tag %d", tag)
		default:
			d.skipped = true
		}
	}
	return tags
}

// readTLV decodes the value of a TLV. Bytes after its content are ignored, so that later versions can add to it.
func readTLV[T any](d *tableReader, value string, read func() T) T {
	rest := d.rest
	d.rest = value
	decoded := read()
	if d.err == nil {
		d.skipped = d.skipped || d.rest != ""
		d.rest = rest
	}
	return decoded
}

// end rejects trailing bytes, and returns the first error.
func (d *tableReader) end() error {
	if len(d.rest) > 0 {
		d.reject("%d trailing bytes", len(d.rest))
	}
	if d.err != nil {
		return d.err
	}
	return nil
}
