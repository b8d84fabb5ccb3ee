package codec

import (
	"reflect"
	"slices"
	"strings"

	"github.com/mpreg/mpreg/internal/hook/protohook"
)

// fastPlan is the part of a target that only the fast path uses.
type fastPlan struct {
	fast      form           // how the fast path decodes the type; formNone if it leaves it to the general path
	methods   bool           // decoding may call an unmarshal method
	rows      bool           // it contains a list or a map of structs or of further containers
	container bool           // isContainer, once the target is complete
	order     []*targetField // the fields of a struct, in the order in which they are written
	message   *target        // of a protobuf message with a layout: its struct

	inMessage  bool // it is part of a protobuf message, and follows the rules of package mpregproto
	emptyIsNil bool // an empty slice stays nil, as in a field of a message that has no presence
	enum       *protohook.Enum
}

// fastField is the part of a targetField that only the fast path uses.
type fastField struct {
	encodedKey  string       // in JSON, with its colon
	number      int          // its index in fields
	position    int          // its index in order
	direct      bool         // its target decodes it, and it is not behind a pointer or in a oneof
	wrapper     reflect.Type // of a member of a oneof
	nullIsValue bool
}

// of returns the direct field f, given the struct's field that is or embeds it.
func (f *targetField) of(v reflect.Value) reflect.Value {
	if len(f.Index) == 1 {
		return v
	}
	return v.FieldByIndex(f.Index[1:])
}

func (t *target) isContainer() bool {
	switch t.fast {
	case formPointer:
		return t.elem.fast != formPointer && t.elem.isContainer()
	case formSlice:
		return !t.bytes
	case formArray, formMap, formStruct, formMessage:
		return true
	}
	return false
}

// planFast completes t, whose parts have been built.
func (b *targetBuilder) planFast(t *target) {
	t.fast, t.methods, t.rows = t.form, false, false
	switch t.form {
	case formBool, formInt, formUint, formFloat, formString, formTime, formAny:
	case formDuration:
		t.fast = formInt
	case formPointer, formSlice, formArray, formMap:
		t.methods = t.elem.methods
		t.rows = t.elem.rows || t.form != formPointer && t.elem.isContainer()
		// A pointer may point to itself, and so would never consume input.
		if t.form == formPointer && t.elem.form == formPointer || t.form == formMap && !t.key.isFastKey() {
			t.fast, t.methods = formNone, true
		}
	case formStruct:
		b.planFields(t)
	case formValue, formNumber, formBig:
		t.fast = formNone
	default:
		t.fast, t.methods = formNone, true
	}
}

func (t *target) isFastKey() bool {
	return t.form == formString || t.form == formInt || t.form == formUint || t.form == formBool
}

func (b *targetBuilder) planFields(t *target) {
	for n := range t.fields {
		f := &t.fields[n]
		f.number, f.encodedKey = n, encodeKey(&f.Field, b.inCBOR)
		f.direct = f.fast != formNone && !f.Quoted && !f.ByPointer && !f.ReadOnly && f.wrapper == nil
		t.methods = t.methods || f.methods
		t.rows = t.rows || f.rows
		t.order = append(t.order, f)
	}
	if b.inCBOR {
		slices.SortFunc(t.order, func(x, y *targetField) int { return strings.Compare(x.encodedKey, y.encodedKey) })
	}
	for position, f := range t.order {
		f.position = position
	}
	if len(t.fields) > maxFastFields || b.inCBOR && t.list != nil {
		t.fast = formNone
	}
}

// planMessage lets the fast path decode a protobuf message as a struct, if it has a layout.
func (b *targetBuilder) planMessage(t *target) {
	t.methods = false // decoding replaces a message
	layout, ok := messageLayout(t.typ, b.inCBOR)
	if !ok || len(layout) > maxFastFields {
		return
	}
	t.fast, t.rows = formMessage, true
	t.message = &target{typ: t.typ, form: formStruct, byKey: make(map[string]int)}
	t.message.inMessage = true
	for n, f := range layout {
		t.message.byKey[f.JSONName] = n
	}
	for n, f := range layout {
		field := targetField{Field: Field{Key: f.Name}, target: b.messagePart(f.Type, f.Enum)}
		field.Index, field.wrapper, field.nullIsValue = []int{f.Index}, f.Wrapper, f.NullIsValue
		field.emptyIsNil = f.Wrapper == nil && !f.Nullable
		t.message.fields = append(t.message.fields, field)
		t.message.byKey[f.Name] = n
	}
	b.planFields(t.message)
	t.rows = t.message.rows
}

// messagePart returns the target of a field of a message, or of a part of one.
func (b *targetBuilder) messagePart(typ reflect.Type, enum *protohook.Enum) *target {
	t := &target{typ: typ, form: kindForm(typ)}
	switch t.form {
	case formStruct:
		return b.of(typ)
	case formPointer, formSlice, formMap:
		b.setParts(t, b.messagePart(typ.Elem(), enum))
	}
	b.planFast(t)
	t.inMessage = true
	if t.form == formInt && enum != nil {
		t.fast, t.enum = formEnum, enum
	}
	return t
}
