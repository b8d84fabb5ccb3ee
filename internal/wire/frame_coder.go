package wire

import (
	"encoding/binary"
	"math"
	"slices"
	"time"

	"github.com/mpreg/mpreg/internal/rpcerr"
)

// A coder writes a part of a frame, or reads one. A method such as [coder.nesting] passes it a pointer to each field in
// turn, and so describes a layout once, for both directions. A writer never stores through those pointers.
// Errors are sticky.
//
// The fixed fields of calls and results are written and read directly, because every call pays for them.
type coder struct {
	w     *Frame      // nil when reading
	r     frameReader // a reader's input, and its first error
	err   error       // a writer's first error
	field string      // names the current field in errors
	tlvs  tlvList
}

func (c *coder) reading() bool { return c.w == nil }

// as sets the name of the following fields.
func (c *coder) as(field string) *coder {
	c.field = field
	return c
}

// require makes a reader fail unless ok, which it returns. A writer trusts its message.
func (c *coder) require(ok bool, problem string) bool {
	if !ok && c.reading() {
		c.r.fail(c.field, "%s", problem)
	}
	return ok
}

// fail records the error of a writer, which may be nil.
func (c *coder) fail(err error) {
	if c.err == nil {
		c.err = err
	}
}

// set stores a value that a reader has derived.
func set[T any](c *coder, p *T, v T) {
	if c.reading() {
		*p = v
	}
}

// part returns *p, which a reader allocates.
func part[T any](c *coder, p **T) *T {
	if c.reading() {
		*p = new(T)
	}
	return *p
}

// list codes the length of *p, whose entries take at least minSize bytes each. It returns *p, which a reader allocates.
func list[T any](c *coder, p *[]T, minSize int) []T {
	if !c.reading() {
		c.w.count(len(*p))
	} else if n := c.r.count(c.field, minSize); n > 0 {
		*p = make([]T, n)
	}
	return *p
}

// number codes a uvarint of at most limit. A writer clamps it.
func number[T ~int | ~int32 | ~int64 | ~uint8 | ~uint32 | ~uint64](c *coder, p *T, limit uint64) {
	if c.reading() {
		*p = T(c.r.uvarintMax(c.field, limit))
	} else {
		c.w.uvarint(min(uint64(max(*p, 0)), limit))
	}
}

func (c *coder) uvarint(p *uint64) { number(c, p, math.MaxUint64) }

// u64 codes a fixed-width little-endian integer, such as a hash.
func (c *coder) u64(p *uint64) {
	var data [8]byte
	binary.LittleEndian.PutUint64(data[:], *p)
	c.fixed(data[:], "is truncated")
	set(c, p, binary.LittleEndian.Uint64(data[:]))
}

func (c *coder) token(t *Token) { c.fixed(t[:], "is truncated: a token is 16 bytes") }

func (c *coder) fixed(data []byte, problem string) {
	if !c.reading() {
		c.w.buf = append(c.w.buf, data...)
	} else if c.require(c.r.left() >= len(data), problem) {
		c.r.pos += copy(data, c.r.rest())
	}
}

// option codes a byte of options, of which only the lowest is known.
func (c *coder) option(p *bool) {
	if c.reading() {
		*p = c.r.u8(c.field)&1 != 0
	} else {
		c.w.count(btoi(*p))
	}
}

// micros codes a duration in microseconds.
func (c *coder) micros(p *time.Duration) {
	if c.reading() {
		*p = c.r.micros(c.field)
	} else {
		c.w.uvarint(microseconds(*p))
	}
}

// millis is like micros for a number of milliseconds.
func (c *coder) millis(p *float64) {
	d := duration(*p)
	c.micros(&d)
	set(c, p, milliseconds(d))
}

// str codes a string of UTF-8.
func (c *coder) str(p *string) {
	if c.reading() {
		*p = c.r.str(c.field)
	} else {
		c.w.str(*p)
	}
}

// name codes a string that is not empty.
func (c *coder) name(p *string) {
	c.str(p)
	c.require(*p != "", "is empty")
}

func (c *coder) names(p *[]string) {
	if c.reading() {
		*p = c.r.names(c.field)
	} else {
		c.w.strs(*p)
	}
}

// raw codes a string of any bytes.
func (c *coder) raw(p *string) {
	if c.reading() {
		*p = string(c.r.bytes(c.field))
	} else {
		c.w.count(len(*p))
		c.w.buf = append(c.w.buf, *p...)
	}
}

func (c *coder) raws(p *[]string) {
	for i := range list(c, p, 1) {
		c.raw(&(*p)[i])
	}
}

// text codes a string that fills its TLV.
func (c *coder) text(p *string) {
	if c.reading() {
		*p = c.r.toString(c.field, c.rest())
	} else {
		c.w.buf = append(c.w.buf, toValidUTF8(*p)...)
	}
}

// opaque codes any bytes that fill their TLV.
func (c *coder) opaque(p *string) {
	if c.reading() {
		*p = string(c.rest())
	} else {
		c.w.buf = append(c.w.buf, *p...)
	}
}

// rest returns what is left of a reader's TLV.
func (c *coder) rest() []byte {
	data := c.r.rest()
	c.r.pos += len(data)
	return data
}

func (c *coder) error(p **rpcerr.Error) {
	if c.reading() {
		*p = c.r.error()
	} else {
		c.fail(c.w.error(*p))
	}
}

// A span is a part of a frame that is preceded by its length.
type span struct {
	at    int    // a writer's offset of the length
	size  int    // the size of a writer's frame before the content
	outer []byte // a reader's data around the span
}

// begin starts a span. A reader sees nothing beyond it.
func (c *coder) begin() span {
	if !c.reading() {
		c.w.buf = append(c.w.buf, 0)
		return span{at: len(c.w.buf) - 1, size: c.w.Size()}
	}
	return span{outer: c.r.enter(c.field)}
}

// end ends a span, all of which a reader must have consumed.
func (c *coder) end(s span) {
	if !c.reading() {
		c.w.fill(s.at, c.w.Size()-s.size)
		return
	}
	c.r.leave(s.outer)
}

// fill replaces the byte at an offset by the uvarint n.
func (f *Frame) fill(at, n int) {
	if n < 0x80 {
		f.buf[at] = byte(n)
		return
	}
	f.fillLong(at, n)
}

// fillLong is the rare part of fill.
func (f *Frame) fillLong(at, n int) {
	more := UvarintSize(n) - 1
	f.buf = slices.Insert(f.buf, at, make([]byte, more)...)
	for i := len(f.segments) - 1; i >= 0 && f.segments[i].offset > at; i-- {
		f.segments[i].offset += more
	}
	binary.PutUvarint(f.buf[at:], uint64(n))
}

// btoi returns 1 if b is true and 0 otherwise.
func btoi(b bool) int {
	if b {
		return 1
	}
	return 0
}

// clamp restricts n to [0, limit].
func clamp(n, limit int64) uint64 { return uint64(min(max(n, 0), limit)) }
