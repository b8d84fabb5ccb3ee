package wire

import (
	"encoding/binary"
	"fmt"
	"time"
	"unicode/utf8"

	"github.com/mpreg/mpreg/internal/rpcerr"
)

// frameReader decodes a frame body. Errors are sticky: after the first one, all methods
// return zero values, so callers need to check err only in loops and at the end.
type frameReader struct {
	kind   FrameKind
	rest   []byte
	codecs CodecLookup
	cache  *DecodeCache // set when decoding a request
	arena  *arena       // set when decoding a REQUEST
	err    *rpcerr.Error

	allowLeases bool   // whether a lease may replace a value
	entries     uint64 // total list entries so far
	command     int    // one-based index of the current command, or 0
}

// fail records an error in the given field.
func (d *frameReader) fail(field, format string, args ...any) {
	if d.err == nil {
		d.err = errorf(rpcerr.InvalidRequest, "malformed %v frame: field %q %s", d.kind, d.path(field), fmt.Sprintf(format, args...))
	}
	d.rest = nil
}

// reject records err unchanged and stops decoding.
func (d *frameReader) reject(err *rpcerr.Error) {
	if d.err == nil {
		d.err = err
	}
	d.rest = nil
}

// path returns the field's path in the equivalent JSON message.
func (d *frameReader) path(field string) string {
	if d.command > 0 {
		return fmt.Sprintf("cmds[%d].%s", d.command-1, field)
	}
	return field
}

// end rejects trailing bytes. Later protocol versions may add TLVs but not fields.
func (d *frameReader) end() {
	if d.err == nil && len(d.rest) > 0 {
		d.reject(errorf(rpcerr.InvalidRequest, "malformed %v frame: %d trailing bytes", d.kind, len(d.rest)))
	}
}

func (d *frameReader) u8(field string) uint8 {
	if len(d.rest) == 0 {
		d.fail(field, "is truncated")
		return 0
	}
	b := d.rest[0]
	d.rest = d.rest[1:]
	return b
}

func (d *frameReader) uvarint(field string) uint64 {
	if len(d.rest) > 0 && d.rest[0] < 0x80 {
		b := d.rest[0]
		d.rest = d.rest[1:]
		return uint64(b)
	}
	n, size := binary.Uvarint(d.rest)
	if size <= 0 {
		if size < 0 {
			d.fail(field, "overflows 64 bits")
		} else {
			d.fail(field, "is truncated")
		}
		return 0
	}
	d.rest = d.rest[size:]
	return n
}

// skipZero consumes the next byte if it is 0, as most fields are. Unlike the methods that
// can fail, it is small enough to be inlined.
func (d *frameReader) skipZero() bool {
	if len(d.rest) == 0 || d.rest[0] != 0 {
		return false
	}
	d.rest = d.rest[1:]
	return true
}

// bytes reads a length-prefixed byte string. The result aliases the frame.
func (d *frameReader) bytes(field string) []byte {
	if rest := d.rest; len(rest) > 0 && rest[0] < 0x80 && int(rest[0]) < len(rest) {
		end := 1 + int(rest[0])
		d.rest = rest[end:]
		return rest[1:end:end]
	}
	n := d.uvarint(field)
	if n > uint64(len(d.rest)) {
		d.fail(field, "is truncated: %d bytes declared, %d remaining", n, len(d.rest))
		return nil
	}
	data := d.rest[:n:n]
	d.rest = d.rest[n:]
	return data
}

func (d *frameReader) str(field string) string { return d.toString(field, d.bytes(field)) }

// toString validates data as UTF-8 and copies it to a string.
func (d *frameReader) toString(field string, data []byte) string {
	if !utf8.Valid(data) {
		d.fail(field, "is not valid UTF-8")
		return ""
	}
	if d.arena != nil {
		return d.arena.string(data, len(d.rest))
	}
	return string(data)
}

// uvarintMax reads a uvarint and fails if it exceeds limit.
func (d *frameReader) uvarintMax(field string, limit uint64) uint64 {
	n := d.uvarint(field)
	if n > limit {
		d.fail(field, "is %d, must be at most %d", n, limit)
		return 0
	}
	return n
}

// micros reads a duration in microseconds, capped at maxTimeout.
func (d *frameReader) micros(field string) time.Duration {
	return time.Duration(min(d.uvarint(field), uint64(maxTimeout/time.Microsecond))) * time.Microsecond
}

// nested runs read on the content of a TLV. read must consume all of it.
func (d *frameReader) nested(content []byte, read func()) {
	rest := d.rest
	d.rest = content
	read()
	if d.end(); d.err == nil {
		d.rest = rest
	}
}

// count reads the length of a list whose entries take at least minSize bytes each. It
// fails if the remaining input is too short, so a bogus length causes no allocation.
func (d *frameReader) count(field string, minSize int) int {
	n := d.uvarint(field)
	if remaining := uint64(len(d.rest)); n > remaining || n*uint64(minSize) > remaining {
		d.fail(field, "is truncated: %d entries declared, %d bytes remaining", n, len(d.rest))
		return 0
	}
	if d.entries += n; d.entries > MaxEntries {
		d.reject(entriesLimitError())
		return 0
	}
	return int(n)
}

// strs reads a list of UTF-8 strings.
func (d *frameReader) strs(field string) []string {
	if d.arena != nil {
		list := take(&d.arena.strings, d.count(field, 1), d.arena.commands)
		for i := range list {
			list[i] = d.str(field)
		}
		if d.err != nil {
			return nil
		}
		return list
	}
	list := d.rawStrings(field)
	for _, s := range list {
		if !utf8.ValidString(s) {
			d.fail(field, "is not valid UTF-8")
			return nil
		}
	}
	return list
}

// names reads a list of non-empty strings.
func (d *frameReader) names(field string) []string {
	list := d.strs(field)
	for i, name := range list {
		if name == "" {
			d.fail(fmt.Sprintf("%s[%d]", field, i), "is empty")
			return nil
		}
	}
	return list
}

// name reads a non-empty string.
func (d *frameReader) name(field string) string {
	s := d.str(field)
	if s == "" {
		d.fail(field, "is empty")
	}
	return s
}
