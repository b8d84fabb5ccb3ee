package mpregproto

import (
	"errors"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/bulk"
	"github.com/mpreg/mpreg/internal/wire/cborext"
)

// The methods that vtprotobuf generates accept invalid UTF-8, recurse without limit, and reject a field of another wire
// type instead of keeping it as unknown. So they count only for data that passes a scan. For all other data the protobuf
// library decides, and words the error.

type vtMarshaler interface {
	SizeVT() int
	MarshalToSizedBufferVT(data []byte) (int, error)
}

type vtUnmarshaler interface{ UnmarshalVT(data []byte) error }

// appendMessage appends the item of m, which d describes. Required fields are left to the receiver, because a call graph
// may set them on the way.
func appendMessage(dst []byte, m proto.Message, d protoreflect.MessageDescriptor) ([]byte, error) {
	if vt, ok := m.(vtMarshaler); ok {
		size := vt.SizeVT()
		out := appendHead(dst, d, size)
		wire := out[len(out):][:size]
		if n, err := vt.MarshalToSizedBufferVT(wire); err == nil && n == size && scannerOf(m).accepts(wire, maxWireDepth) {
			return out[:len(out)+size], nil
		}
	}
	options := proto.MarshalOptions{AllowPartial: true}
	out := appendHead(dst, d, options.Size(m))
	options.UseCachedSize = true
	out, err := options.MarshalAppend(out, m)
	if err != nil {
		return dst, locateInvalidText(m, err)
	}
	return out, nil
}

// locateInvalidText replaces the library's error for invalid UTF-8 in m, which has no path, with that of CBOR.
func locateInvalidText(m proto.Message, err error) error {
	if _, located := (codec.CBOR{}).Append(nil, m); located != nil && strings.Contains(located.Error(), "UTF-8") {
		return errors.Unwrap(located) // without the name of the codec
	}
	return err
}

// appendHead appends the head of a message's item, and makes room for the size bytes of its wire format.
func appendHead(dst []byte, d protoreflect.MessageDescriptor, size int) []byte {
	name := string(d.FullName())
	return cborext.AppendMessageHead(bulk.Grow(dst, cborext.MaxMessageHead+len(name)+size), name, size)
}

// unmarshal replaces the content of m.
func unmarshal(wire []byte, m proto.Message, allowPartial bool) error {
	if vt, ok := m.(vtUnmarshaler); ok && scannerOf(m).accepts(wire, maxWireDepth) {
		proto.Reset(m)
		if vt.UnmarshalVT(wire) == nil {
			return nil
		}
	}
	return proto.UnmarshalOptions{AllowPartial: allowPartial}.Unmarshal(wire, m)
}
