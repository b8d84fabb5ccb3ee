package mpregproto

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"sync"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
)

// The protobuf library copies the value of an Any whenever it marshals or unmarshals the message around it, so the
// content of n nested ones would be copied n times. Instead, the library sees a short handle for each inner value.

// minHandled is the size of the smallest value that is worth a handle.
const minHandled = 256

// maxWireDepth is the nesting at which the library stops unmarshaling.
const maxWireDepth = protowire.DefaultRecursionLimit

// handlePrefix starts every handle. It is secret, so no value of a caller can pass for one.
var handlePrefix = sync.OnceValue(func() []byte { return []byte(rand.Text()) })

// handles holds the values that have been replaced with handles.
type handles []rope

// add returns the handle for a value, or the value itself if it is short.
func (h *handles) add(value rope) []byte {
	if value.size < minHandled {
		return value.flatten()
	}
	*h = append(*h, value)
	return binary.AppendUvarint(bytes.Clone(handlePrefix()), uint64(len(*h)-1))
}

// resolve is the inverse of add.
func (h *handles) resolve(value []byte) rope {
	if number, ok := bytes.CutPrefix(value, handlePrefix()); ok {
		index, _ := binary.Uvarint(number)
		return (*h)[index]
	}
	return ropeOf(value)
}

// A rope is a byte string that is joined without copying: head, followed by parts.
type rope struct {
	head  []byte
	parts []rope
	size  int
}

func ropeOf(data []byte) rope { return rope{head: data, size: len(data)} }

func (r *rope) add(parts ...rope) {
	r.parts = append(r.parts, parts...)
	for _, part := range parts {
		r.size += part.size
	}
}

// flatten returns the bytes of r, which it copies only if there are several parts.
func (r *rope) flatten() []byte {
	if r.parts == nil {
		return r.head
	}
	return r.appendTo(make([]byte, 0, r.size))
}

func (r *rope) appendTo(dst []byte) []byte {
	dst = append(dst, r.head...)
	for i := range r.parts {
		dst = r.parts[i].appendTo(dst)
	}
	return dst
}

// is reports whether r is data itself.
func (r *rope) is(data []byte) bool {
	return r.parts == nil && len(r.head) == len(data) && (len(data) == 0 || &r.head[0] == &data[0])
}

// An anyReplacer returns what replaces the value of an Any.
type anyReplacer func(value []byte) rope

// message returns data, a message of type d in wire format, with the value of each Any in it replaced. It descends at
// most left levels, and leaves malformed fields to the library.
func (replace anyReplacer) message(d protoreflect.MessageDescriptor, data []byte, left int) rope {
	var out rope
	copied := 0
	for i := 0; i < len(data) && left > 0; {
		number, typ, size := protowire.ConsumeField(data[i:])
		if size < 0 {
			break
		}
		if field := replace.field(d, number, typ, data[i:i+size], left); !field.is(data[i : i+size]) {
			out.add(ropeOf(data[copied:i]), field)
			copied = i + size
		}
		i += size
	}
	if copied == 0 {
		return ropeOf(data)
	}
	out.add(ropeOf(data[copied:]))
	return out
}

// field is like message for one well-formed field of d, including its tag.
func (replace anyReplacer) field(d protoreflect.MessageDescriptor, number protowire.Number, typ protowire.Type, data []byte, left int) rope {
	if typ != protowire.BytesType && typ != protowire.StartGroupType {
		return ropeOf(data)
	}
	f := fieldByNumber(d, number)
	if f == nil {
		return ropeOf(data)
	}
	_, _, tagSize := protowire.ConsumeTag(data)
	if typ == protowire.StartGroupType {
		if f.Kind() != protoreflect.GroupKind {
			return ropeOf(data)
		}
		content, _ := protowire.ConsumeGroup(number, data[tagSize:])
		out := ropeOf(data[:tagSize])
		out.add(replace.message(f.Message(), content, left-1), ropeOf(data[tagSize+len(content):]))
		return out
	}
	content, _ := protowire.ConsumeBytes(data[tagSize:])
	replaced := ropeOf(content)
	switch {
	case f.Kind() == protoreflect.MessageKind:
		replaced = replace.message(f.Message(), content, left-1)
	case f.Kind() == protoreflect.BytesKind && formOf(d) == formAny:
		replaced = replace(content)
	}
	if replaced.is(content) {
		return ropeOf(data)
	}
	out := ropeOf(protowire.AppendVarint(bytes.Clone(data[:tagSize]), uint64(replaced.size)))
	out.add(replaced)
	return out
}

// fieldByNumber returns a field or a known extension of d, or nil.
func fieldByNumber(d protoreflect.MessageDescriptor, number protowire.Number) protoreflect.FieldDescriptor {
	if !d.ExtensionRanges().Has(number) {
		return d.Fields().ByNumber(number)
	}
	x, err := protoregistry.GlobalTypes.FindExtensionByNumber(d.FullName(), number)
	if err != nil {
		return nil
	}
	return x.TypeDescriptor()
}
