package codec

import (
	"reflect"

	"github.com/mpreg/mpreg/internal/hook/protohook"
	"github.com/mpreg/mpreg/internal/marshaler"
	"github.com/mpreg/mpreg/internal/structfield"
)

// addMessage completes s and reports true if it is a protobuf type that is not encoded like other types.
func (b *sourceBuilder) addMessage(s *source) bool {
	switch kind := protohook.KindOf(s.typ); {
	case kind == protohook.Opaque:
		s.check = func(v reflect.Value) error { return protohook.Unsupported(v.Type()) }
	case kind == protohook.Partial:
		s.form = formStruct
		s.check = checkNoExtensions
		s.keepKind = true
		b.addFields(s)
	case kind != protohook.Adapted:
		return false
	case s.typ.Kind() == reflect.Int32: // an enum outside a message stays a number
		s.form = formInt
	default:
		b.addMessageFields(s)
	}
	return true
}

func checkNoExtensions(v reflect.Value) error {
	if extensions := v.FieldByName(protohook.ExtensionsField); extensions.IsValid() && extensions.Len() > 0 {
		return protohook.Unsupported(v.Type())
	}
	return nil
}

// addMessageFields describes a message as a struct if it has a layout, and otherwise leaves it to the adapter.
func (b *sourceBuilder) addMessageFields(s *source) {
	layout, ok := messageLayout(s.typ, b.inCBOR)
	if !ok {
		finite := !b.inCBOR
		s.form = formCustom
		s.replace = func(v reflect.Value) (any, error) {
			return protohook.Installed().Encode(marshaler.PointerTo(v).Interface(), finite)
		}
		return
	}
	s.form = formStruct
	s.keepKind = true
	for _, f := range layout {
		part := b.messagePart(f.Type, f.Enum)
		part.nilIsEmpty = !f.Nullable
		s.fields = append(s.fields, sourceField{
			source: part, key: f.Name, encodedKey: encodeKey(&structfield.Field{Key: f.Name}, b.inCBOR), index: []int{f.Index},
			omitEmpty: f.NullIsValue && f.Nullable, wrapper: f.Wrapper,
		})
	}
	s.markDirect()
}

// messagePart returns the source of a field of a message, or of a part of one.
func (b *sourceBuilder) messagePart(t reflect.Type, enum *protohook.Enum) *source {
	s := &source{typ: t, form: kindForm(t), inMessage: true, nilIsEmpty: true}
	switch s.form {
	case formStruct:
		return b.of(t)
	case formInt:
		if enum != nil {
			s.form = formEnum
			s.enum = enum
		}
	case formPointer:
		s.elem = b.messagePart(t.Elem(), enum)
	case formSlice:
		b.setElements(s, b.messagePart(t.Elem(), enum))
	case formMap:
		b.setEntries(s, b.messagePart(t.Elem(), enum))
	}
	return s
}
