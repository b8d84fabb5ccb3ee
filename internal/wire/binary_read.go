package wire

import (
	"encoding/binary"
	"fmt"
	"time"
	"unicode/utf8"
)

// frameReader reads the body of a frame. It keeps the first failure in err. From
// then on its methods read nothing and return zero values, so a caller needs to
// look at err only at the end, and in loops.
type frameReader struct {
	kind   FrameKind
	rest   []byte
	codecs Codecs
	before *CallTexts // of the call before, in a CALL
	err    *Error

	leases  bool   // a lease may stand where a value is expected
	entries uint64 // the sum of all counts so far
	command int    // the command that is being read, counted from 1; 0: none
}

// fail notes what is wrong with a field.
func (d *frameReader) fail(field, format string, args ...any) {
	if d.err == nil {
		d.err = Errorf(InvalidRequest, "malformed %v frame: field %q %s", d.kind, d.path(field), fmt.Sprintf(format, args...))
	}
	d.rest = nil
}

// refuse ends the reading with err, to whose text it adds nothing.
func (d *frameReader) refuse(err *Error) {
	if d.err == nil {
		d.err = err
	}
	d.rest = nil
}

// path returns the name that a field has in a JSON message.
func (d *frameReader) path(field string) string {
	if d.command > 0 {
		return fmt.Sprintf("cmds[%d].%s", d.command-1, field)
	}
	return field
}

// end refuses bytes behind the last field. Later versions of a frame may have
// more tlvs (tagged parts), but no more fields.
func (d *frameReader) end() {
	if d.err == nil && len(d.rest) > 0 {
		d.refuse(Errorf(InvalidRequest, "malformed %v frame: %d bytes are behind its last field", d.kind, len(d.rest)))
	}
}

func (d *frameReader) u8(field string) uint8 {
	if len(d.rest) == 0 {
		d.fail(field, "is cut off")
		return 0
	}
	b := d.rest[0]
	d.rest = d.rest[1:]
	return b
}

func (d *frameReader) uv(field string) uint64 {
	if len(d.rest) > 0 && d.rest[0] < 0x80 {
		b := d.rest[0]
		d.rest = d.rest[1:]
		return uint64(b)
	}
	n, size := binary.Uvarint(d.rest)
	if size <= 0 {
		if size < 0 {
			d.fail(field, "has a number of more than 64 bits")
		} else {
			d.fail(field, "is cut off")
		}
		return 0
	}
	d.rest = d.rest[size:]
	return n
}

// none reads the next byte if it is 0, which stands for most fields of most frames. The compiler puts
// this check in the place of its call, which it can't do with the methods that may fail.
func (d *frameReader) none() bool {
	if len(d.rest) == 0 || d.rest[0] != 0 {
		return false
	}
	d.rest = d.rest[1:]
	return true
}

// bytes reads a length and that many bytes, which share the memory of the frame.
func (d *frameReader) bytes(field string) []byte {
	if rest := d.rest; len(rest) > 0 && rest[0] < 0x80 && int(rest[0]) < len(rest) {
		end := 1 + int(rest[0])
		d.rest = rest[end:]
		return rest[1:end:end]
	}
	n := d.uv(field)
	if n > uint64(len(d.rest)) {
		d.fail(field, "is cut off: %d bytes are announced, and %d are there", n, len(d.rest))
		return nil
	}
	data := d.rest[:n:n]
	d.rest = d.rest[n:]
	return data
}

func (d *frameReader) str(field string) string { return d.text(field, d.bytes(field)) }

// text turns bytes that were read into a string.
func (d *frameReader) text(field string, data []byte) string {
	if !utf8.Valid(data) {
		d.fail(field, "is not valid UTF-8")
		return ""
	}
	return string(data)
}

// most reads a number, and fails if it is above limit.
func (d *frameReader) most(field string, limit uint64) uint64 {
	n := d.uv(field)
	if n > limit {
		d.fail(field, "is %d: it must be at most %d", n, limit)
		return 0
	}
	return n
}

// micros reads a time in microseconds, and returns at most maxTimeout.
func (d *frameReader) micros(field string) time.Duration {
	return time.Duration(min(d.uv(field), uint64(maxTimeout/time.Microsecond))) * time.Microsecond
}

// within calls read to read the content of a tlv. read must read all of it.
func (d *frameReader) within(content []byte, read func()) {
	rest := d.rest
	d.rest = content
	read()
	if d.end(); d.err == nil {
		d.rest = rest
	}
}

// count reads how many entries a list has. An entry takes no fewer than least bytes.
// If fewer bytes are there, count fails, so that nothing is allocated for entries
// that can't be there.
func (d *frameReader) count(field string, least int) int {
	n := d.uv(field)
	if left := uint64(len(d.rest)); n > left || n*uint64(least) > left {
		d.fail(field, "is cut off: %d entries are announced, and %d bytes are there", n, len(d.rest))
		return 0
	}
	if d.entries += n; d.entries > MaxEntries {
		d.refuse(tooMany())
		return 0
	}
	return int(n)
}

// strs reads a list of texts.
func (d *frameReader) strs(field string) []string {
	list := d.opaques(field)
	for _, s := range list {
		if !utf8.ValidString(s) {
			d.fail(field, "is not valid UTF-8")
			return nil
		}
	}
	return list
}

// names reads a list of texts, and fails if one of them is empty.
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

// name reads a text, and fails if it is empty.
func (d *frameReader) name(field string) string {
	s := d.str(field)
	if s == "" {
		d.fail(field, "is empty")
	}
	return s
}
