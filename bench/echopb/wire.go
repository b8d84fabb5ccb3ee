package echopb

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"
	"slices"
	"sync"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// Payload is a message that can be encoded without reflection, as with the code that vtprotobuf generates.
// That code would be many times as long.
type Payload interface {
	proto.Message

	// N is the number of the call.
	GetN() int64
	SetN(n int64)

	// AppendWire appends the protobuf encoding.
	AppendWire(b []byte) []byte

	// ParseWire decodes into an empty message, and does not retain b. It rejects unknown fields.
	ParseWire(b []byte) error
}

var scratch = sync.Pool{New: func() any { return new([]byte) }}

// Marshal encodes p with one allocation.
func Marshal(p Payload) []byte {
	buffer, _ := scratch.Get().(*[]byte)
	defer scratch.Put(buffer)
	*buffer = p.AppendWire((*buffer)[:0])
	return bytes.Clone(*buffer)
}

func appendTag(b []byte, field protowire.Number, kind protowire.Type) []byte {
	return binary.AppendUvarint(b, uint64(field)<<3|uint64(kind))
}

// appendInt omits the default value, as do appendText and appendDouble.
func appendInt(b []byte, field protowire.Number, v int64) []byte {
	if v == 0 {
		return b
	}
	return binary.AppendUvarint(appendTag(b, field, protowire.VarintType), uint64(v))
}

func appendText[T string | []byte](b []byte, field protowire.Number, v T) []byte {
	if len(v) == 0 {
		return b
	}
	b = appendTag(b, field, protowire.BytesType)
	b = binary.AppendUvarint(b, uint64(len(v)))
	return append(b, v...)
}

func appendDouble(b []byte, field protowire.Number, v float64) []byte {
	if v == 0 {
		return b
	}
	return binary.LittleEndian.AppendUint64(appendTag(b, field, protowire.Fixed64Type), math.Float64bits(v))
}

// beginNested reserves one byte for the length of a nested message, whose fields follow at start.
func beginNested(b []byte, field protowire.Number) (_ []byte, start int) {
	b = append(appendTag(b, field, protowire.BytesType), 0)
	return b, len(b)
}

func endNested(b []byte, start int) []byte {
	size := len(b) - start
	if size < 0x80 {
		b[start-1] = byte(size)
		return b
	}
	return slices.Replace(b, start-1, start, binary.AppendUvarint(nil, uint64(size))...)
}

var errMalformed = errors.New("malformed message or unknown field")

// reader reads the fields of a message. After an error it has no more input.
type reader struct {
	data []byte
	at   int
	err  error
}

func (r *reader) more() bool { return r.at < len(r.data) }

func (r *reader) fail() {
	r.at = len(r.data)
	r.err = errMalformed
}

func (r *reader) varint() (v uint64) {
	for shift := uint(0); r.at < len(r.data); shift += 7 {
		b := r.data[r.at]
		r.at++
		v |= uint64(b&0x7f) << shift
		if b < 0x80 {
			return v
		}
	}
	r.err = errMalformed
	return 0
}

// field reads a tag, and returns the number of its field.
func (r *reader) field() uint64 { return r.varint() >> 3 }

// bytes returns a part of the input.
func (r *reader) bytes() []byte {
	size := r.varint()
	if size > uint64(len(r.data)-r.at) {
		r.fail()
		return nil
	}
	start := r.at
	r.at += int(size)
	return r.data[start:r.at]
}

func (r *reader) double() float64 {
	bits, size := protowire.ConsumeFixed64(r.data[r.at:])
	if size < 0 {
		r.fail()
		return 0
	}
	r.at += size
	return math.Float64frombits(bits)
}

// check fails if a nested message did.
func (r *reader) check(err error) {
	if err != nil {
		r.fail()
	}
}
