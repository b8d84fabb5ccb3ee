package wire

import (
	"bytes"
	"errors"
	"math"
	"unicode/utf8"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/bulk"
	"github.com/mpreg/mpreg/internal/cborhead"
)

var (
	errIncompleteCBOR = errors.New("malformed or incomplete CBOR item")
	errBadChunk       = errors.New("a CBOR string of indefinite length must consist of strings of its type with definite lengths")
	errSplitCharacter = errors.New("a chunk of a CBOR text string begins within a UTF-8 character")
	errUnassigned     = errors.New("a CBOR simple value must be false, true, null or undefined")
	errKeyAlone       = errors.New("a CBOR map of indefinite length ends after a key")
)

// Definite returns the CBOR item at the start of data with definite lengths, followed by any remaining bytes.
// Streaming encoders write indefinite ones, which package codec does not read. Data without
// them is returned as it is, even if it is malformed. The result still has to be validated.
//
// A head precedes the items that it counts, so one pass finds the lengths and a second one copies.
func Definite(data []byte) ([]byte, error) {
	if bytes.IndexByte(data, cborhead.Break) < 0 && (len(data) == 0 || !cborhead.IsIndefinite(data[0])) {
		return data, nil
	}
	m := measurer{data: data}
	end, err := m.item(0, codec.MaxDepth)
	switch {
	case len(m.lengths) == 0:
		return data, nil
	case err != nil:
		return nil, err
	}
	// A head exceeds the two bytes that it replaces only for a length of 256 or more.
	out := bulk.Grow(nil, len(data)+m.long*3)
	out = appendDefinite(out, data[:end], m.lengths)
	return append(out, data[end:]...), nil
}

// A measurer finds the lengths that the heads of a CBOR item leave out.
type measurer struct {
	data    []byte
	lengths []uint32 // in the order of their heads
	long    int      // how many need more than a byte
}

// item returns the index after the item at i, which may nest depth levels.
func (m *measurer) item(i, depth int) (end int, err error) {
	for i >= 0 && i < len(m.data) && cborhead.Major(m.data[i]) == cborhead.Tag {
		_, _, i = cborhead.Read(m.data, i)
	}
	if i < 0 || i >= len(m.data) {
		return 0, errIncompleteCBOR
	}
	major := cborhead.Major(m.data[i])
	if depth == 0 && (major == cborhead.Array || major == cborhead.Map) {
		return 0, codec.ErrDepth
	}
	if cborhead.IsIndefinite(m.data[i]) {
		return m.indefinite(major, i+1, depth)
	}
	if cborhead.IsUnassigned(m.data[i]) {
		return 0, errUnassigned
	}
	_, n, i := cborhead.Read(m.data, i)
	switch {
	case i < 0:
		return 0, errIncompleteCBOR
	case major < cborhead.Bytes || major > cborhead.Map:
		return i, nil
	case n > uint64(len(m.data)-i):
		return 0, errIncompleteCBOR
	case major == cborhead.Bytes || major == cborhead.Text:
		return i + int(n), nil
	case major == cborhead.Map:
		n *= 2
	}
	for ; n > 0 && err == nil; n-- {
		i, err = m.item(i, depth-1)
	}
	return i, err
}

// indefinite records the length of the item whose content starts at i, and returns the index after its break.
func (m *measurer) indefinite(major byte, i, depth int) (end int, err error) {
	slot := len(m.lengths)
	m.lengths = append(m.lengths, 0)
	length := 0
	for i >= len(m.data) || m.data[i] != cborhead.Break {
		size := 1
		if major == cborhead.Array || major == cborhead.Map {
			i, err = m.item(i, depth-1)
		} else {
			size, i, err = m.chunk(major, i)
		}
		if err != nil {
			return 0, err
		}
		length += size
	}
	if major == cborhead.Map {
		if length%2 != 0 {
			return 0, errKeyAlone
		}
		length /= 2
	}
	if uint64(length) > math.MaxUint32 {
		return 0, ErrTooLarge
	}
	if length > math.MaxUint8 {
		m.long++
	}
	m.lengths[slot] = uint32(length)
	return i + 1, nil
}

// chunk returns the size of the part of a string at i, and the index after it.
func (m *measurer) chunk(major byte, i int) (size, end int, err error) {
	if i < len(m.data) && (cborhead.Major(m.data[i]) != major || cborhead.IsIndefinite(m.data[i])) {
		return 0, 0, errBadChunk
	}
	_, n, start := cborhead.Read(m.data, i)
	switch {
	case start < 0 || n > uint64(len(m.data)-start):
		return 0, 0, errIncompleteCBOR
	case major == cborhead.Text && n > 0 && !utf8.RuneStart(m.data[start]):
		return 0, 0, errSplitCharacter
	}
	return int(n), start + int(n), nil
}

// appendDefinite appends the well-formed item in data with lengths in its heads, and without breaks and the heads
// of chunks.
func appendDefinite(dst, data []byte, lengths []uint32) []byte {
	copied := 0
	inString := false
	for i := 0; i < len(data); {
		first := data[i]
		major := cborhead.Major(first)
		if first != cborhead.Break && !cborhead.IsIndefinite(first) {
			_, n, next := cborhead.Read(data, i)
			if inString {
				dst = bulk.Append(dst, data[copied:i])
				copied = next
			}
			i = next
			if major == cborhead.Bytes || major == cborhead.Text {
				i += int(n)
			}
			continue
		}
		dst = bulk.Append(dst, data[copied:i])
		if first != cborhead.Break {
			dst = cborhead.Append(dst, major, uint64(lengths[0]))
			lengths = lengths[1:]
		}
		inString = major == cborhead.Bytes || major == cborhead.Text
		i++
		copied = i
	}
	return bulk.Append(dst, data[copied:])
}
