package mpregproto

import (
	"reflect"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/mpreg/mpreg/internal/hook/protohook"
)

func (adapter) Layout(t reflect.Type) (fields []protohook.Field, ok bool) {
	d := reflectMessage(reflect.New(t).Interface()).Descriptor()
	if d == nil || formOf(d) != formObject || d.ExtensionRanges().Len() > 0 || d.RequiredNumbers().Len() > 0 {
		return nil, false
	}
	for i := range d.Fields().Len() {
		field, ok := locate(t, d.Fields().Get(i))
		if !ok {
			return nil, false
		}
		fields = append(fields, field)
	}
	return fields, true
}

// locate finds f in the struct t. It fails unless f is exported, and follows the rules of its Go type.
func locate(t reflect.Type, f protoreflect.FieldDescriptor) (field protohook.Field, ok bool) {
	goField, ok := goFieldOf(t, f)
	if !ok {
		return field, false
	}
	field = protohook.Field{Name: f.TextName(), JSONName: f.JSONName(), Index: goField.Index[0], Type: goField.Type}
	if oneofOf(f) == nil {
		field.Nullable = f.HasPresence()
	} else {
		field.Wrapper = wrapperOf(t, f, field.Index)
		field.Type = field.Wrapper.Elem().Field(0).Type
	}
	field.NullIsValue = nullIsValue(f)
	if f.IsMap() {
		f = f.MapValue()
	}
	switch {
	case f.Enum() != nil:
		field.Enum = enumOf(f.Enum())
		return field, f.Enum().FullName() != nullName
	case f.Message() != nil:
		return field, holdsAdapted(field.Type)
	}
	return field, true
}

// goFieldOf returns the exported field of t that holds f, or the oneof around it.
func goFieldOf(t reflect.Type, f protoreflect.FieldDescriptor) (reflect.StructField, bool) {
	oneof := oneofOf(f)
	for goField := range t.Fields() {
		_, options, _ := strings.Cut(goField.Tag.Get("protobuf"), ",")
		number, _, _ := strings.Cut(options, ",")
		if oneof == nil && number == strconv.Itoa(int(f.Number())) || oneof != nil && goField.Tag.Get("protobuf_oneof") == string(oneof.Name()) {
			return goField, goField.IsExported()
		}
	}
	return reflect.StructField{}, false
}

// wrapperOf returns the type that the oneof at index holds when its member f is set.
func wrapperOf(t reflect.Type, f protoreflect.FieldDescriptor, index int) reflect.Type {
	sample := reflect.New(t)
	m := reflectMessage(sample.Interface())
	m.Set(f, m.NewField(f))
	return sample.Elem().Field(index).Elem().Type()
}

// holdsAdapted reports whether the messages in a field of type t have no marshal methods, which do not apply within
// another message.
func holdsAdapted(t reflect.Type) bool {
	for t.Kind() != reflect.Struct {
		t = t.Elem()
	}
	return protohook.KindOf(t) == protohook.Adapted
}

func enumOf(d protoreflect.EnumDescriptor) *protohook.Enum {
	enum := &protohook.Enum{Names: make(map[int32]string), Numbers: make(map[string]int32)}
	for _, name := range slices.Backward(enumNames(d)) { // the first of several aliases is the name
		number := int32(d.Values().ByName(protoreflect.Name(name)).Number())
		enum.Names[number] = name
		enum.Numbers[name] = number
	}
	return enum
}
