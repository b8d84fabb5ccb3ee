package mpregproto

import (
	"fmt"
	"strconv"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/logging"
	"github.com/mpreg/mpreg/internal/nearest"
	"github.com/mpreg/mpreg/internal/wire/cborext"
)

// A part is a message or something in it. Paths select the same parts as in the CBOR form of the message.
type part struct {
	value   protoreflect.Value           // invalid for null
	field   protoreflect.FieldDescriptor // that holds the value; nil for the outermost message
	element bool                         // the value is one element of a list or map
}

func wholeMessage(message any) part {
	return part{value: protoreflect.ValueOfMessage(reflectMessage(message))}
}

func (p part) isList() bool { return p.field != nil && !p.element && p.field.IsList() }

func (p part) isMap() bool { return p.field != nil && !p.element && p.field.IsMap() }

// message returns the message that p is, or nil.
func (p part) message() protoreflect.Message {
	m, _ := p.value.Interface().(protoreflect.Message)
	return m
}

// hasOwnForm reports whether p is a well-known type, whose parts in CBOR are not its fields.
func (p part) hasOwnForm() bool {
	m := p.message()
	return m != nil && formOf(m.Descriptor()) != formObject
}

// at returns the element or field that step selects. p must not have its own form.
func (p part) at(step string) (_ part, ok bool) {
	switch {
	case p.isList():
		i, err := strconv.Atoi(step)
		if err != nil || i < 0 || i >= p.value.List().Len() || strconv.Itoa(i) != step {
			return part{}, false
		}
		return part{p.value.List().Get(i), p.field, true}, true
	case p.isMap():
		key, wrong := decodeKey(p.field.MapKey(), step)
		if wrong != nil || key.String() != step || !p.value.Map().Has(key) {
			return part{}, false
		}
		return part{p.value.Map().Get(key), p.field.MapValue(), true}, true
	case p.message() == nil:
		return part{}, false
	}
	m := p.message()
	switch f := fieldByKey(m.Descriptor(), step); {
	case f == nil:
		return part{}, false
	case m.Has(f), !f.HasPresence() && !f.IsExtension():
		return part{value: m.Get(f), field: f}, true
	default:
		return part{field: f}, oneofOf(f) == nil && !nullIsValue(f) && !f.IsExtension()
	}
}

// follow is like at for a path. It stops at a part that has its own form, and returns the remaining steps.
func (p part) follow(path []string) (_ part, rest []string, ok bool) {
	for ; len(path) > 0; path = path[1:] {
		if p = p.unpacked(path[0]); p.hasOwnForm() {
			break
		}
		if p, ok = p.at(path[0]); !ok {
			return part{}, nil, false
		}
	}
	return p, path, true
}

// unpacked returns the message within p if that is an Any in which key would be a field, and otherwise p.
func (p part) unpacked(key string) part {
	m := p.message()
	if m == nil || formOf(m.Descriptor()) != formAny || key == typeKey {
		return p
	}
	url, value := anyFields(m)
	t, err := protoregistry.GlobalTypes.FindMessageByURL(m.Get(url).String())
	if err != nil || formOf(t.Descriptor()) != formObject {
		return p
	}
	inner := t.New().Interface()
	if unmarshal(m.Get(value).Bytes(), inner, true) != nil {
		return p
	}
	return wholeMessage(inner)
}

func (binaryAdapter) CheckField(message any, path []string) error {
	key := path[len(path)-1]
	p, rest, ok := wholeMessage(message).follow(path[:len(path)-1])
	if !ok || len(rest) > 0 {
		return nil
	}
	p = p.unpacked(key)
	if m := p.message(); m != nil && !p.hasOwnForm() && fieldByKey(m.Descriptor(), key) == nil {
		return fmt.Errorf("%s has no field with the JSON name %q%s", m.Descriptor().FullName(), key, suggestField(m.Descriptor(), key))
	}
	return nil
}

// fieldByKey returns the field or extension of d that has exactly this key in CBOR, or nil.
func fieldByKey(d protoreflect.MessageDescriptor, key string) protoreflect.FieldDescriptor {
	if f := findField(d, key); f != nil && f.TextName() == key {
		return f
	}
	return nil
}

// suggestField continues an error about a key that is not a field of d.
func suggestField(d protoreflect.MessageDescriptor, key string) string {
	names := make([]string, d.Fields().Len())
	for i := range names {
		names[i] = d.Fields().Get(i).TextName()
	}
	if near := nearest.Name(logging.Truncate(key), names); near != "" {
		return fmt.Sprintf(": did you mean %q?", near)
	}
	return ": the fields are " + logging.Truncate(strings.Join(names, ", "))
}

// encode returns p in the binary codec.
func (p part) encode() (codec.Value, error) {
	switch {
	case !p.value.IsValid():
		return codec.Encode(Binary{}, nil)
	case p.isList():
		return p.encodeList()
	case p.isMap():
		return p.encodeMap()
	case p.message() != nil:
		data, err := appendMessage(nil, p.message().Interface(), p.message().Descriptor())
		return codec.Raw(Binary{}, data), err
	case p.field.Kind() == protoreflect.BytesKind && len(p.value.Bytes()) == 0:
		return codec.Encode(Binary{}, []byte{}) // nil would be null
	case p.field.Enum() == nil:
		return codec.Encode(Binary{}, p.value.Interface())
	case p.field.Enum().FullName() == nullName:
		return codec.Encode(Binary{}, nil)
	}
	number := p.value.Enum()
	if v := p.field.Enum().Values().ByNumber(number); v != nil {
		return codec.Raw(Binary{}, cborext.AppendEnumValue(nil, string(v.Name()), int32(number))), nil
	}
	return codec.Encode(Binary{}, int64(number))
}

func (p part) encodeList() (_ codec.Value, err error) {
	list := p.value.List()
	elements := make([]codec.Value, list.Len())
	for i := range elements {
		if elements[i], err = (part{list.Get(i), p.field, true}).encode(); err != nil {
			return codec.Value{}, err
		}
	}
	return codec.Encode(Binary{}, elements)
}

func (p part) encodeMap() (_ codec.Value, err error) {
	members := make(map[string]codec.Value, p.value.Map().Len())
	for key, v := range p.value.Map().Range {
		if members[key.String()], err = (part{v, p.field.MapValue(), true}).encode(); err != nil {
			return codec.Value{}, err
		}
	}
	return codec.Encode(Binary{}, members)
}

func (binaryAdapter) Get(message any, path []string) (item []byte, ok bool) {
	p, path, ok := wholeMessage(message).follow(path)
	if !ok {
		return nil, false
	}
	if len(path) == 0 {
		v, err := p.encode()
		return v.Bytes(), err == nil
	}
	plain, err := codec.Encode(codec.CBOR{}, p.message().Interface())
	if err != nil {
		return nil, false
	}
	v, ok := plain.Get(path...)
	return v.Bytes(), ok
}
