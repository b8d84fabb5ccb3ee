package mpregproto

import (
	"errors"
	"maps"
	"slices"
	"strconv"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/logging"
	"github.com/mpreg/mpreg/internal/wire/cborext"
)

// maxOpenDepth limits the open messages and maps around a message, because each level copies its content.
const maxOpenDepth = 100

// An itemDecoder fills a message from a value of the binary codec that has messages. Besides a message, that may be what
// a call graph or keyword arguments build from them: an open message, or a map of fields.
type itemDecoder struct {
	mustMatch bool // the outermost map must name a field
	depth     int
}

// message replaces the content of dst.
func (dec *itemDecoder) message(item []byte, dst proto.Message) *mismatch {
	kind := cborext.MessageKindOf(item)
	if kind == cborext.Message {
		return decodeClosed(item, dst, false)
	}
	if dec.depth == maxOpenDepth {
		return mismatchf("has references more than %d messages deep", maxOpenDepth)
	}
	dec.depth++
	defer func() { dec.depth-- }()
	var wrong *mismatch
	switch {
	case kind == cborext.OpenMessage:
		wrong = dec.open(item, dst)
	case kind == cborext.NoMessage && formOf(dst.ProtoReflect().Descriptor()) == formObject && cborext.HasMessages(item):
		wrong = dec.members(item, dst)
	default:
		return decodePlain(item, dst)
	}
	if wrong != nil {
		return wrong
	}
	if err := proto.CheckInitialized(dst); err != nil {
		return mismatchf("is incomplete: %v", err)
	}
	return nil
}

// decodeClosed decodes a message item.
func decodeClosed(item []byte, dst proto.Message, allowPartial bool) *mismatch {
	_, wire, err := cborext.ReadMessage(item)
	if err == nil {
		err = unmarshal(wire, dst, allowPartial)
	}
	if err != nil {
		return mismatchf("is not a valid %s: %v", dst.ProtoReflect().Descriptor().FullName(), err)
	}
	return nil
}

// decodePlain decodes the CBOR form of item.
func decodePlain(item []byte, dst any) *mismatch {
	plain, err := codec.Raw(Binary{}, item).In(codec.CBOR{})
	if err == nil {
		err = plain.DecodeResult(dst)
	}
	return asMismatch(err)
}

// asMismatch converts an error of package codec, which may be nil.
func asMismatch(err error) *mismatch {
	if err == nil {
		return nil
	}
	located, ok := errors.AsType[interface {
		error
		Place() string
		Reason() string
	}](err)
	if !ok {
		return mismatchf("is invalid: %v", err)
	}
	wrong := &mismatch{Reason: located.Reason()}
	if place := located.Place(); place != "" {
		wrong.Steps = []string{"." + place}
	}
	return wrong
}

// open decodes an open message. It skips an open field whose number dst lacks.
func (dec *itemDecoder) open(item []byte, dst proto.Message) *mismatch {
	open, err := readOpen(item)
	if err != nil {
		return asMismatch(err)
	}
	if wrong := decodeClosed(open.rest, dst, true); wrong != nil {
		return wrong
	}
	m := dst.ProtoReflect()
	for _, name := range slices.Sorted(maps.Keys(open.fields)) { // for reproducible errors
		if wrong := dec.field(m, fieldByNumber(m.Descriptor(), open.numbers[name]), open.fields[name]); wrong != nil {
			return inStep(wrong, "."+logging.Truncate(name))
		}
	}
	return nil
}

// members decodes a map whose keys are field names.
func (dec *itemDecoder) members(item []byte, dst proto.Message) *mismatch {
	var members map[string]codec.Value
	if err := codec.Raw(Binary{}, item).DecodeArgument(&members); err != nil {
		return asMismatch(err)
	}
	proto.Reset(dst)
	m := dst.ProtoReflect()
	keys := slices.Sorted(maps.Keys(members))
	matched := false
	for _, key := range keys {
		f := findField(m.Descriptor(), key)
		matched = matched || f != nil
		if wrong := dec.field(m, f, members[key]); wrong != nil {
			return inStep(wrong, "."+logging.Truncate(key))
		}
	}
	if !matched && dec.mustMatch && dec.depth == 1 && m.Descriptor().Fields().Len() > 0 {
		return mismatchf("has no field %q%s", logging.Truncate(keys[0]), suggestField(m.Descriptor(), keys[0]))
	}
	return nil
}

// field sets the field f of m, which is unset. f may be nil.
func (dec *itemDecoder) field(m protoreflect.Message, f protoreflect.FieldDescriptor, v codec.Value) *mismatch {
	switch {
	case f == nil, v.IsNull() && (f.IsList() || !nullIsValue(f)):
		return nil
	case oneofOf(f) != nil && m.WhichOneof(oneofOf(f)) != nil:
		return mismatchf("conflicts with %s: both are members of the oneof %s", m.WhichOneof(oneofOf(f)).TextName(), oneofOf(f).Name())
	case f.IsList():
		return dec.list(m.Mutable(f).List(), f, v)
	case f.IsMap():
		return dec.mapping(m.Mutable(f).Map(), f, v)
	}
	x, wrong := dec.single(f, v, func() protoreflect.Value { return m.NewField(f) })
	if wrong == nil {
		m.Set(f, x)
	}
	return wrong
}

func (dec *itemDecoder) list(list protoreflect.List, f protoreflect.FieldDescriptor, v codec.Value) *mismatch {
	var elements []codec.Value
	if err := v.DecodeArgument(&elements); err != nil {
		return asMismatch(err)
	}
	for i, element := range elements {
		x, wrong := dec.single(f, element, list.NewElement)
		if wrong != nil {
			return inStep(wrong, "["+strconv.Itoa(i)+"]")
		}
		list.Append(x)
	}
	return nil
}

func (dec *itemDecoder) mapping(m protoreflect.Map, f protoreflect.FieldDescriptor, v codec.Value) *mismatch {
	var members map[string]codec.Value
	if err := v.DecodeArgument(&members); err != nil {
		return asMismatch(err)
	}
	for text, member := range members {
		key, wrong := decodeKey(f.MapKey(), text)
		if wrong != nil {
			return mismatchf("has a key that %s", wrong.Reason)
		}
		x, wrong := dec.single(f.MapValue(), member, m.NewValue)
		if wrong != nil {
			return inStep(wrong, "."+logging.Truncate(text))
		}
		m.Set(key, x)
	}
	return nil
}

// single decodes one value of the field f. create returns an empty message for it.
func (dec *itemDecoder) single(f protoreflect.FieldDescriptor, v codec.Value, create func() protoreflect.Value) (protoreflect.Value, *mismatch) {
	if f.Message() != nil {
		message := create().Message().Interface()
		wrong := dec.message(v.Bytes(), message)
		return protoreflect.ValueOfMessage(message.ProtoReflect()), wrong // decoding may zero the struct, and with it an earlier view
	}
	if _, number, err := cborext.ReadEnumValue(v.Bytes()); err == nil && f.Kind() != protoreflect.StringKind {
		v = codec.Raw(codec.CBOR{}, number)
	}
	tree, err := v.Any()
	if err != nil {
		return protoreflect.Value{}, asMismatch(err)
	}
	return decodeScalar(f, tree)
}
