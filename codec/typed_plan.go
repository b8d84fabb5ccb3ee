package codec

import (
	"reflect"
	"slices"
	"strings"

	"github.com/mpreg/mpreg/internal/hook/protohook"
	"github.com/mpreg/mpreg/internal/structfield"
)

// typedPlan is the part of a target that only the typed path uses.
type typedPlan struct {
	typedForm    form           // how the typed path decodes the type; formNone if it leaves it to the general path
	callsMethods bool           // decoding may call an unmarshal method
	hasRows      bool           // it contains a list or a map of structs or of further containers
	container    bool           // isContainer, once the target is complete
	order        []*targetField // the fields of a struct, in the order in which they are written
	message      *target        // the struct of a protobuf message that has a layout

	inMessage  bool // it is part of a protobuf message, and follows the rules of package mpregproto
	emptyIsNil bool // an empty slice stays nil, as in a field of a message that has no presence
	enum       *protohook.Enum
}

// typedField is the part of a targetField that only the typed path uses. For the field f of a struct t,
// t.fields[f.number] and t.order[f.position] are both f.
type typedField struct {
	encodedKey  string       // the key as it is written; in JSON, with its colon
	number      int          // its index in fields
	position    int          // its index in order
	direct      bool         // its target decodes it, and it is not behind a pointer or in a oneof
	wrapper     reflect.Type // the type that wraps a member of a oneof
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
	switch t.typedForm {
	case formPointer:
		return t.elem.typedForm != formPointer && t.elem.isContainer()
	case formSlice:
		return !t.bytes
	case formArray, formMap, formStruct, formMessage:
		return true
	}
	return false
}

// planTyped completes t, whose parts have been built.
func (b *targetBuilder) planTyped(t *target) {
	t.typedForm = t.form
	t.callsMethods = false
	t.hasRows = false
	switch t.form {
	case formBool, formInt, formUint, formFloat, formString, formTime, formAny:
	case formDuration:
		t.typedForm = formInt
	case formPointer, formSlice, formArray, formMap:
		t.callsMethods = t.elem.callsMethods
		t.hasRows = t.elem.hasRows // also true for the unfinished element of a recursive type, which must not be inspected
		if !t.hasRows && t.form != formPointer {
			t.hasRows = t.elem.isContainer()
		}
		// A pointer may point to itself, and so would never consume input.
		mayLoop := t.form == formPointer && t.elem.form == formPointer
		hasSlowKeys := t.form == formMap && !t.key.isTypedKey()
		if mayLoop || hasSlowKeys {
			t.typedForm = formNone
			t.callsMethods = true
		}
	case formStruct:
		b.planFields(t)
	case formValue, formNumber, formBig, formRaw:
		t.typedForm = formNone
	default:
		t.typedForm = formNone
		t.callsMethods = true
	}
}

func (t *target) isTypedKey() bool {
	return t.form == formString || t.form == formInt || t.form == formUint || t.form == formBool
}

func (b *targetBuilder) planFields(t *target) {
	for n := range t.fields {
		f := &t.fields[n]
		f.number, f.encodedKey = n, encodeKey(&f.Field, b.inCBOR)
		f.direct = f.typedForm != formNone && !f.Quoted && !f.ByPointer && !f.ReadOnly && f.wrapper == nil
		t.callsMethods = t.callsMethods || f.callsMethods
		t.hasRows = t.hasRows || f.hasRows
		t.order = append(t.order, f)
	}
	if b.inCBOR {
		slices.SortFunc(t.order, func(x, y *targetField) int { return strings.Compare(x.encodedKey, y.encodedKey) })
	}
	for position, f := range t.order {
		f.position = position
	}
	arrivesAsList := b.inCBOR && t.listFields != nil
	if len(t.fields) > maxTypedFields || arrivesAsList {
		t.typedForm = formNone
	}
}

// planMessage lets the typed path decode a protobuf message as a struct, if it has a layout.
func (b *targetBuilder) planMessage(t *target) {
	t.callsMethods = false // decoding replaces a message
	layout, ok := messageLayout(t.typ, b.inCBOR)
	if !ok || len(layout) > maxTypedFields {
		return
	}
	t.typedForm = formMessage
	t.hasRows = true
	t.message = &target{typ: t.typ, form: formStruct, byKey: make(map[string]int)}
	t.message.inMessage = true
	for n, f := range layout {
		t.message.byKey[f.JSONName] = n
	}
	for n, f := range layout {
		field := targetField{Field: structfield.Field{Key: f.Name}, target: b.messagePart(f.Type, f.Enum)}
		field.Index = []int{f.Index}
		field.wrapper = f.Wrapper
		field.nullIsValue = f.NullIsValue
		field.emptyIsNil = f.Wrapper == nil && !f.Nullable
		t.message.fields = append(t.message.fields, field)
		t.message.byKey[f.Name] = n
	}
	b.planFields(t.message)
	t.hasRows = t.message.hasRows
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
	b.planTyped(t)
	t.inMessage = true
	if t.form == formInt && enum != nil {
		t.typedForm = formEnum
		t.enum = enum
	}
	return t
}
