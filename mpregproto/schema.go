package mpregproto

import (
	"math"

	"github.com/google/jsonschema-go/jsonschema"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/mpreg/mpreg/internal/hook/protohook"
)

func (adapter) Schema(x any, input bool) *jsonschema.Schema {
	b := schemaBuilder{input: input, described: make(map[protoreflect.FullName]bool)}
	if enum, ok := x.(protoreflect.Enum); ok {
		if !input {
			return &jsonschema.Schema{Type: "integer"} // outside a message
		}
		return enumSchema(enum.Descriptor())
	}
	d := reflectMessage(x).Descriptor()
	if d == nil {
		return &jsonschema.Schema{}
	}
	return b.message(d)
}

// schemaBuilder derives schemas from descriptors. Objects are open and require only the required fields
// of proto2, because either side may have a newer version of a message.
type schemaBuilder struct {
	input     bool
	described map[protoreflect.FullName]bool
}

// withKeyword sets a keyword of s that describes the wire format, and returns s.
func withKeyword(s *jsonschema.Schema, keyword string, value any) *jsonschema.Schema {
	if s.Extra == nil {
		s.Extra = make(map[string]any)
	}
	s.Extra[keyword] = value
	return s
}

func (b *schemaBuilder) message(d protoreflect.MessageDescriptor) *jsonschema.Schema {
	kind := "message"
	if formOf(d) != formObject { // its schema lists no fields
		kind = string(d.FullName())
	}
	return withKeyword(b.content(d), protohook.KindKeyword, kind)
}

// content returns the schema of a message without its wire format.
func (b *schemaBuilder) content(d protoreflect.MessageDescriptor) *jsonschema.Schema {
	switch formOf(d) {
	case formWrapper:
		return b.single(d.Fields().Get(0))
	case formText, formJSON, formAny:
		return wellKnownSchema(d.Name())
	}
	s := &jsonschema.Schema{Type: "object", Title: string(d.FullName())}
	if b.described[d.FullName()] {
		return s
	}
	b.described[d.FullName()] = true
	fields := d.Fields()
	s.Properties = make(map[string]*jsonschema.Schema, fields.Len())
	for i := range fields.Len() {
		f := fields.Get(i)
		s.Properties[f.TextName()] = withKeyword(b.field(f), protohook.NumberKeyword, int(f.Number()))
		s.PropertyOrder = append(s.PropertyOrder, f.TextName())
		if f.Cardinality() == protoreflect.Required {
			s.Required = append(s.Required, f.TextName())
		}
	}
	return s
}

func wellKnownSchema(name protoreflect.Name) *jsonschema.Schema {
	switch name {
	case "Timestamp":
		return &jsonschema.Schema{Type: "string", Format: "date-time"}
	case "Duration":
		return &jsonschema.Schema{
			Type: "string", Title: "google.protobuf.Duration", Pattern: `^[-+]?[0-9]*\.?[0-9]*s$`,
			Description: `a duration in seconds, such as "1.5s"`,
		}
	case "FieldMask":
		return &jsonschema.Schema{
			Types: []string{"string", "object"}, Title: fieldMaskName, Pattern: `^[\w.,\s]*$`,
			Description: "field paths, separated by commas",
		}
	case "Any":
		return &jsonschema.Schema{Type: "object", Description: `a message, with the URL of its type in "@type"`}
	case "Struct":
		return &jsonschema.Schema{Type: "object"}
	case "ListValue":
		return &jsonschema.Schema{Type: "array"}
	}
	return &jsonschema.Schema{}
}

func (b *schemaBuilder) field(f protoreflect.FieldDescriptor) *jsonschema.Schema {
	switch {
	case f.IsList():
		return withKeyword(&jsonschema.Schema{Type: "array", Items: b.single(f)}, protohook.KindKeyword, "repeated")
	case f.IsMap():
		s := &jsonschema.Schema{Type: "object", AdditionalProperties: b.single(f.MapValue()), PropertyNames: keySchema(f.MapKey())}
		return withKeyword(s, protohook.KindKeyword, "map of "+f.MapKey().Kind().String())
	}
	s := b.single(f)
	if oneof := oneofOf(f); oneof != nil {
		if s.Description != "" {
			s.Description += "; "
		}
		s.Description += "member of the oneof " + string(oneof.Name())
		s.Extra[protohook.OneofKeyword] = string(oneof.Name())
	} else if f.HasPresence() && !nullIsValue(f) && (!b.input || f.Cardinality() != protoreflect.Required) {
		if s.Type != "" {
			s.Type, s.Types = "", []string{s.Type}
		}
		s.Types = append([]string{"null"}, s.Types...)
		if s.AnyOf != nil {
			s.AnyOf = append(s.AnyOf, &jsonschema.Schema{Type: "null"})
		}
	}
	return s
}

// single returns the schema of one value of the field f.
func (b *schemaBuilder) single(f protoreflect.FieldDescriptor) *jsonschema.Schema {
	if f.Message() != nil {
		return b.message(f.Message())
	}
	return withKeyword(scalarSchema(f), protohook.KindKeyword, f.Kind().String())
}

func scalarSchema(f protoreflect.FieldDescriptor) *jsonschema.Schema {
	switch f.Kind() {
	case protoreflect.EnumKind:
		return enumSchema(f.Enum())
	case protoreflect.BoolKind:
		return &jsonschema.Schema{Type: "boolean"}
	case protoreflect.StringKind:
		return &jsonschema.Schema{Type: "string"}
	case protoreflect.BytesKind:
		return &jsonschema.Schema{Type: "string", ContentEncoding: "base64"}
	case protoreflect.FloatKind:
		return &jsonschema.Schema{Type: "number", Format: "float"}
	case protoreflect.DoubleKind:
		return &jsonschema.Schema{Type: "number"}
	case protoreflect.Int32Kind, protoreflect.Sint32Kind, protoreflect.Sfixed32Kind:
		return &jsonschema.Schema{Type: "integer", Minimum: new(float64(math.MinInt32)), Maximum: new(float64(math.MaxInt32))}
	case protoreflect.Uint32Kind, protoreflect.Fixed32Kind:
		return &jsonschema.Schema{Type: "integer", Minimum: new(0.0), Maximum: new(float64(math.MaxUint32))}
	case protoreflect.Uint64Kind, protoreflect.Fixed64Kind:
		return &jsonschema.Schema{Type: "integer", Minimum: new(0.0)}
	}
	return &jsonschema.Schema{Type: "integer"}
}

// enumSchema allows the names of an enum and any number.
func enumSchema(d protoreflect.EnumDescriptor) *jsonschema.Schema {
	if d.FullName() == nullName {
		return &jsonschema.Schema{Type: "null"}
	}
	var names []any
	for _, name := range enumNames(d) {
		names = append(names, name)
	}
	return &jsonschema.Schema{
		Types: []string{"string", "integer"}, Title: string(d.FullName()),
		AnyOf: []*jsonschema.Schema{{Enum: names}, {Type: "integer"}},
	}
}

// keySchema returns the schema of a map's keys, or nil if any string is allowed.
func keySchema(f protoreflect.FieldDescriptor) *jsonschema.Schema {
	switch f.Kind() {
	case protoreflect.StringKind:
		return nil
	case protoreflect.BoolKind:
		return &jsonschema.Schema{Enum: []any{"false", "true"}}
	}
	return &jsonschema.Schema{Pattern: `^-?(0|[1-9][0-9]*)$`}
}
