package mpregproto

import (
	"errors"
	"fmt"
	"math"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/mpreg/mpreg/codec"
)

func (adapter) Encode(message any, finite bool) (any, error) {
	m := reflectMessage(message)
	if m.Descriptor() == nil {
		return nil, errors.New("dynamic message has no descriptor")
	}
	return (&encoder{finite: finite}).message(m)
}

// encoder converts a message to a tree. protojson cannot do that: it quotes 64-bit integers, so no Go
// function could take such a field, and it writes null for an unset Value, which sets it.
type encoder struct {
	finite  bool // NaN and the infinities become strings
	depth   int
	anys    int // the number of enclosing Any messages
	handles handles
}

func (e *encoder) message(m protoreflect.Message) (any, error) {
	if e.depth == codec.MaxDepth {
		return nil, codec.ErrDepth
	}
	e.depth++
	defer func() { e.depth-- }()
	switch d := m.Descriptor(); formOf(d) {
	case formWrapper:
		f := d.Fields().Get(0)
		return e.single(f, m.Get(f))
	case formAny:
		return e.any(m)
	case formText, formJSON:
		if text, ok := formatTimestamp(m); ok {
			return text, nil
		}
		data, err := protojson.Marshal(m.Interface())
		if err == nil {
			return codec.Raw(codec.JSON{}, data).Any()
		}
		if d.FullName() != fieldMaskName { // a mask such as "*" is valid, but has no text form
			return nil, err
		}
	}
	return e.object(m)
}

func (e *encoder) object(m protoreflect.Message) (out map[string]any, err error) {
	fields := m.Descriptor().Fields()
	out = make(map[string]any, fields.Len())
	add := func(f protoreflect.FieldDescriptor, v protoreflect.Value) {
		if out[f.TextName()], err = e.field(f, v); err != nil && !errors.Is(err, codec.ErrDepth) {
			err = fmt.Errorf("%s: %w", f.TextName(), err)
		}
	}
	for i := 0; i < fields.Len() && err == nil; i++ {
		switch f := fields.Get(i); {
		case !f.HasPresence() || m.Has(f):
			add(f, m.Get(f))
		case oneofOf(f) == nil && !nullIsValue(f):
			out[f.TextName()] = nil
		}
	}
	if err == nil && m.Descriptor().ExtensionRanges().Len() > 0 {
		m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
			if f.IsExtension() {
				add(f, v)
			}
			return err == nil
		})
	}
	return out, err
}

func (e *encoder) field(f protoreflect.FieldDescriptor, v protoreflect.Value) (_ any, err error) {
	switch {
	case f.IsList():
		list := v.List()
		out := make([]any, list.Len())
		for i := 0; i < len(out) && err == nil; i++ {
			out[i], err = e.single(f, list.Get(i))
		}
		return out, err
	case f.IsMap():
		out := make(map[string]any, v.Map().Len())
		v.Map().Range(func(key protoreflect.MapKey, v protoreflect.Value) bool {
			out[key.String()], err = e.single(f.MapValue(), v)
			return err == nil
		})
		return out, err
	}
	return e.single(f, v)
}

// single encodes one value of the field f.
func (e *encoder) single(f protoreflect.FieldDescriptor, v protoreflect.Value) (any, error) {
	switch f.Kind() {
	case protoreflect.MessageKind, protoreflect.GroupKind:
		return e.message(v.Message())
	case protoreflect.EnumKind:
		return enumTree(f.Enum(), v.Enum()), nil
	case protoreflect.BytesKind:
		if len(v.Bytes()) == 0 {
			return []byte{}, nil // nil would be null
		}
	case protoreflect.FloatKind, protoreflect.DoubleKind:
		switch x := v.Float(); {
		case !e.finite:
		case math.IsNaN(x):
			return "NaN", nil
		case math.IsInf(x, 1):
			return "Infinity", nil
		case math.IsInf(x, -1):
			return "-Infinity", nil
		}
	}
	return v.Interface(), nil
}

// enumTree returns the name of a value, or its number if it has none.
func enumTree(d protoreflect.EnumDescriptor, n protoreflect.EnumNumber) any {
	if d.FullName() == nullName {
		return nil
	}
	if v := d.Values().ByNumber(n); v != nil {
		return string(v.Name())
	}
	return int64(n)
}

func (e *encoder) any(m protoreflect.Message) (any, error) {
	urlField, valueField := anyFields(m)
	url := m.Get(urlField).String()
	value := e.handles.resolve(m.Get(valueField).Bytes()).head
	if url == "" && len(value) == 0 {
		return map[string]any{}, nil
	}
	t, err := protoregistry.GlobalTypes.FindMessageByURL(url)
	if err != nil { // the receiver may know the type
		out, err := e.object(m)
		if len(value) > 0 {
			out[valueField.TextName()] = value
		}
		return out, err
	}
	inner := t.New()
	if e.anys > 0 { // the usual Any has none within it
		hide := anyReplacer(func(value []byte) rope { return ropeOf(e.handles.add(ropeOf(value))) })
		hidden := hide.message(inner.Descriptor(), value, maxWireDepth)
		value = hidden.flatten()
	}
	if err := (proto.UnmarshalOptions{AllowPartial: true}).Unmarshal(value, inner.Interface()); err != nil {
		return nil, fmt.Errorf("invalid content of type %s: %w", url, err)
	}
	e.anys++
	tree, err := e.message(inner)
	e.anys--
	out, isObject := tree.(map[string]any)
	if !isObject || formOf(inner.Descriptor()) != formObject {
		out = map[string]any{"value": tree}
	}
	out[typeKey] = url
	return out, err
}
