package codec

import (
	"reflect"
	"strings"

	"github.com/mpreg/mpreg/internal/hook/protohook"
)

// messageEncoding returns the encoding of a protobuf type, or nil if t is encoded like any other.
func messageEncoding(t reflect.Type, inCBOR bool) *customEncoding {
	switch kind := protohook.KindOf(t); {
	case kind == protohook.Partial:
		return partialEncoding(inCBOR)
	case kind == protohook.Opaque:
		return opaqueEncoding
	case kind != protohook.Adapted:
		return nil
	case t.Kind() == reflect.Int32:
		return enumEncoding
	}
	return &customEncoding{check: alwaysExpand, tree: func(v reflect.Value) (any, error) {
		return protohook.Installed().Encode(pointerTo(v).Interface(), !inCBOR)
	}}
}

// enumEncoding keeps an enum outside a message a number. Only its decoding differs from an int32's.
var enumEncoding = &customEncoding{
	check: func(reflect.Value) error { return nil },
	tree:  func(v reflect.Value) (any, error) { return v.Int(), nil },
}

var opaqueEncoding = &customEncoding{check: alwaysExpand, tree: func(v reflect.Value) (any, error) {
	return nil, protohook.Unsupported(v.Type())
}}

// partialEncoding writes the exported fields of a message, unless it has extensions too.
func partialEncoding(inCBOR bool) *customEncoding {
	return &customEncoding{check: alwaysExpand, tree: func(v reflect.Value) (any, error) {
		if extensions := v.FieldByName(protohook.ExtensionsField); extensions.IsValid() && extensions.Len() > 0 {
			return nil, protohook.Unsupported(v.Type())
		}
		out := object{}
		for _, f := range fieldsOf(v.Type(), inCBOR) {
			if part, ok := writtenField(v, &f); ok {
				out = append(out, member{f.Key, part.Interface()})
			}
		}
		return out, nil
	}}
}

// message decodes the item at i, which is not null, into a protobuf type of the given kind.
func (d *decoder) message(kind protohook.Kind, t *target, i int, v reflect.Value) (int, error) {
	switch kind {
	case protohook.Opaque:
		return 0, &mismatchError{err: protohook.Unsupported(t.typ)}
	case protohook.Partial:
		return d.partialMessage(t, i, v)
	}
	tree, end, err := d.tree(i)
	if err != nil {
		return 0, err
	}
	if m := protohook.Installed().Decode(tree, v.Addr().Interface(), d.mode == modeArgument); m != nil {
		return 0, &mismatchError{steps: m.Steps, reason: m.Reason}
	}
	return end, nil
}

// partialMessage decodes the exported fields of a message. It rejects other keys that may hold a member
// of a oneof or an extension.
func (d *decoder) partialMessage(t *target, i int, v reflect.Value) (int, error) {
	it := d.item(i)
	if it.kind != itemMap {
		return 0, d.mismatch(&target{typ: t.typ, form: formStruct}, &it)
	}
	plain := plainTarget(t.typ, d.targets())
	hasOneof := false
	for n := range plain.fields {
		hasOneof = hasOneof || plain.fields[n].form == formInterface
	}
	for e := d.enter(&it); e.more; d.advance(&e, d.skip(e.next)) {
		key, end := d.keyBytes(e.next)
		d.advance(&e, end)
		n := plain.field(key)
		lost := n < 0 && (hasOneof || strings.HasPrefix(string(key), "[")) || n >= 0 && plain.fields[n].form == formInterface
		if lost && d.item(e.next).kind != itemNull {
			return 0, inField(protohook.Unsupported(t.typ), string(key))
		}
	}
	return d.value(plain, i, v)
}

// plainTarget returns the target that decodes the struct t field by field.
func plainTarget(t reflect.Type, s *targets) *target {
	type plainKey struct{ reflect.Type }
	cached, ok := s.cache.Load(plainKey{t})
	if !ok {
		plain := &target{typ: t, form: formStruct}
		(&targetBuilder{targets: s, made: make(map[reflect.Type]*target)}).addFields(plain)
		cached, _ = s.cache.LoadOrStore(plainKey{t}, plain)
	}
	return cached.(*target) //nolint:forcetypeassert // the map holds nothing else
}
