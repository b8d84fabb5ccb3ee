package mpregproto

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/hook/protohook"
	"github.com/mpreg/mpreg/internal/logging"
	"github.com/mpreg/mpreg/internal/nearest"
)

type mismatch = protohook.Mismatch

func mismatchf(format string, args ...any) *mismatch {
	return &mismatch{Reason: fmt.Sprintf(format, args...)}
}

// inStep adds a step to the path of m.
func inStep(m *mismatch, step string) *mismatch {
	m.Steps = append(m.Steps, step)
	return m
}

// Decode does not use protojson, whose only way to ignore unknown fields also drops unknown enum names
// and the content of an Any without "@type".
func (adapter) Decode(tree, dst any, mustMatch bool) *mismatch {
	if enum, ok := dst.(protoreflect.Enum); ok {
		n, wrong := decodeEnum(enum.Descriptor(), tree)
		reflect.ValueOf(dst).Elem().SetInt(int64(n))
		return wrong
	}
	m := reflectMessage(dst)
	if m.Descriptor() == nil {
		return mismatchf("cannot be decoded into a dynamic message without a descriptor")
	}
	proto.Reset(m.Interface())
	if mustMatch {
		if wrong := checkSomeFieldMatches(m.Descriptor(), tree); wrong != nil {
			return wrong
		}
	}
	if wrong := new(decoder).message(m, tree); wrong != nil {
		return wrong
	}
	if err := proto.CheckInitialized(m.Interface()); err != nil {
		return mismatchf("is incomplete: %v", err)
	}
	return nil
}

// checkSomeFieldMatches rejects an object that has only unknown keys, unless the message has no fields:
// adding the first one must not break older receivers.
func checkSomeFieldMatches(d protoreflect.MessageDescriptor, tree any) *mismatch {
	object, _ := tree.(map[string]any)
	if form := formOf(d); len(object) == 0 || d.Fields().Len() == 0 || form == formJSON || form == formAny {
		return nil
	}
	first := ""
	for key := range object {
		if findField(d, key) != nil {
			return nil
		}
		if first == "" || key < first {
			first = key
		}
	}
	names := make([]string, d.Fields().Len())
	for i := range names {
		names[i] = d.Fields().Get(i).TextName()
	}
	first = logging.Truncate(first)
	if near := nearest.Name(first, names); near != "" {
		return mismatchf("has no field %q: did you mean %q?", first, near)
	}
	return mismatchf("has no field %q: the fields are %s", first, logging.Truncate(strings.Join(names, ", ")))
}

// decoder fills a message from a tree.
type decoder struct {
	anys    int // the number of enclosing Any messages
	handles handles
}

func (dec *decoder) message(m protoreflect.Message, tree any) *mismatch {
	d := m.Descriptor()
	object, isObject := tree.(map[string]any)
	switch form := formOf(d); {
	case form == formAny && object[typeKey] != nil:
		return dec.any(m, object)
	case form != formJSON && isObject: // also how a sender without this package writes well-known types
		if form != formObject && len(object) > 0 && !slices.ContainsFunc(slices.Collect(maps.Keys(object)),
			func(key string) bool { return findField(d, key) != nil }) {
			return wrongType(tree, expectedMessage(d))
		}
		return dec.object(m, object)
	case form == formWrapper:
		return dec.field(m, d.Fields().Get(0), tree)
	case form == formText, form == formJSON:
		if parseTimestamp(m, tree) {
			return nil
		}
		data, err := codec.JSON{}.Append(nil, tree)
		if err == nil && protojson.Unmarshal(data, m.Interface()) == nil {
			return nil
		}
	}
	return wrongType(tree, expectedMessage(d))
}

func expectedMessage(d protoreflect.MessageDescriptor) string {
	switch form := formOf(d); {
	case form == formAny:
		return `an object with the key "@type"`
	case form == formWrapper:
		return "a single " + d.Fields().Get(0).Kind().String()
	case form == formObject, d.Name() == "Struct":
		return "an object"
	}
	return map[protoreflect.Name]string{
		"Timestamp": "a time in RFC 3339, such as 2006-05-24T15:30:00Z",
		"Duration":  `a string of seconds, such as "1.5s"`,
		"FieldMask": `a string of paths, such as "user.displayName,photo"`,
		"ListValue": "a list",
		"Value":     "a JSON value",
	}[d.Name()]
}

func (dec *decoder) object(m protoreflect.Message, object map[string]any) *mismatch {
	d := m.Descriptor()
	for _, key := range slices.Sorted(maps.Keys(object)) { // for reproducible errors
		f, tree := findField(d, key), object[key]
		var wrong *mismatch
		switch {
		case tree == nil && (f == nil || f.IsList() || !nullIsValue(f)):
		case f == nil && isGeneratedField(d, key):
			wrong = mismatchf("comes from a Go program that must import package mpregproto too")
		case f == nil:
		case key != f.TextName() && (object[f.TextName()] != nil || m.Has(f)):
			wrong = mismatchf("sets the field %s a second time", f.TextName())
		case oneofOf(f) != nil && m.WhichOneof(oneofOf(f)) != nil:
			wrong = mismatchf("conflicts with %s: both are members of the oneof %s", m.WhichOneof(oneofOf(f)).TextName(), oneofOf(f).Name())
		default:
			wrong = dec.field(m, f, tree)
		}
		if wrong != nil {
			return inStep(wrong, "."+logging.Truncate(key))
		}
	}
	return nil
}

// findField returns the field or extension for a key, or nil. As for a Go struct, the case of a name
// matters only if there is an exact match.
func findField(d protoreflect.MessageDescriptor, key string) protoreflect.FieldDescriptor {
	fields := d.Fields()
	if f := fields.ByTextName(key); f != nil {
		return f
	}
	if f := fields.ByJSONName(key); f != nil {
		return f
	}
	if strings.HasPrefix(key, "[") {
		x, err := protoregistry.GlobalTypes.FindExtensionByName(protoreflect.FullName(strings.Trim(key, "[]")))
		if err != nil || x.TypeDescriptor().ContainingMessage().FullName() != d.FullName() {
			return nil
		}
		return x.TypeDescriptor()
	}
	for i := range fields.Len() {
		if f := fields.Get(i); strings.EqualFold(key, f.TextName()) || strings.EqualFold(key, f.JSONName()) {
			return f
		}
	}
	return nil
}

// isGeneratedField reports whether key is what remains of a oneof or of an opaque message that was
// encoded as a plain Go struct.
func isGeneratedField(d protoreflect.MessageDescriptor, key string) bool {
	for i := range d.Oneofs().Len() {
		if oneof := d.Oneofs().Get(i); strings.EqualFold(key, strings.ReplaceAll(string(oneof.Name()), "_", "")) {
			return true
		}
	}
	return key == "XXX_presence"
}

func (dec *decoder) field(m protoreflect.Message, f protoreflect.FieldDescriptor, tree any) *mismatch {
	switch {
	case f.IsList():
		return dec.list(m.Mutable(f).List(), f, tree)
	case f.IsMap():
		return dec.mapping(m.Mutable(f).Map(), f, tree)
	case f.Message() != nil:
		return dec.message(m.Mutable(f).Message(), tree)
	}
	v, wrong := decodeScalar(f, tree)
	if wrong == nil {
		m.Set(f, v)
	}
	return wrong
}

func (dec *decoder) list(list protoreflect.List, f protoreflect.FieldDescriptor, tree any) *mismatch {
	elements, ok := tree.([]any)
	if !ok {
		return wrongType(tree, "a list")
	}
	for i, element := range elements {
		v, wrong := dec.element(f, element, list.NewElement)
		if wrong != nil {
			return inStep(wrong, "["+strconv.Itoa(i)+"]")
		}
		list.Append(v)
	}
	return nil
}

func (dec *decoder) mapping(m protoreflect.Map, f protoreflect.FieldDescriptor, tree any) *mismatch {
	object, ok := tree.(map[string]any)
	if mixed, isMixed := tree.(map[any]any); isMixed { // CBOR, from a Go map with other keys
		object = make(map[string]any, len(mixed))
		for key, element := range mixed {
			object[fmt.Sprint(key)] = element
		}
		ok = len(object) == len(mixed)
	}
	if !ok {
		return wrongType(tree, "an object")
	}
	for text, element := range object {
		key, wrong := decodeKey(f.MapKey(), text)
		if wrong != nil {
			return mismatchf("has a key that %s", wrong.Reason)
		}
		if m.Has(key) {
			return mismatchf("has the key %s twice", key)
		}
		v, wrong := dec.element(f.MapValue(), element, m.NewValue)
		if wrong != nil {
			return inStep(wrong, "."+logging.Truncate(text))
		}
		m.Set(key, v)
	}
	return nil
}

// element decodes an element of a list or map. create returns an empty message for it.
func (dec *decoder) element(f protoreflect.FieldDescriptor, tree any, create func() protoreflect.Value) (protoreflect.Value, *mismatch) {
	if f.Message() == nil {
		return decodeScalar(f, tree)
	}
	v := create()
	return v, dec.message(v.Message(), tree)
}

func (dec *decoder) any(m protoreflect.Message, object map[string]any) *mismatch {
	url, _ := object[typeKey].(string)
	t, err := protoregistry.GlobalTypes.FindMessageByURL(url)
	if err != nil {
		return inStep(wrongType(object[typeKey], "the URL of a message type that the receiver imports"), "."+typeKey)
	}
	inner, known := t.New(), len(dec.handles)
	if wrong := dec.content(inner, object); wrong != nil {
		return wrong
	}
	data, err := proto.MarshalOptions{AllowPartial: true, Deterministic: true}.Marshal(inner.Interface())
	if err != nil {
		return mismatchf("is invalid: %v", err)
	}
	value := ropeOf(data)
	if len(dec.handles) > known {
		value = anyReplacer(dec.handles.resolve).message(inner.Descriptor(), data, maxWireDepth)
	}
	if dec.anys > 0 {
		data = dec.handles.add(value)
	} else {
		data = value.flatten()
	}
	urlField, valueField := anyFields(m)
	m.Set(urlField, protoreflect.ValueOfString(url))
	m.Set(valueField, protoreflect.ValueOfBytes(data))
	return nil
}

// content decodes the message within an Any.
func (dec *decoder) content(m protoreflect.Message, object map[string]any) *mismatch {
	dec.anys++
	defer func() { dec.anys-- }()
	if formOf(m.Descriptor()) == formObject {
		return dec.object(m, object)
	}
	if wrong := dec.message(m, object["value"]); wrong != nil {
		return inStep(wrong, ".value")
	}
	return nil
}
