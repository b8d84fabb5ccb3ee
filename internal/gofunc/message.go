package gofunc

import (
	"maps"
	"reflect"

	"github.com/google/jsonschema-go/jsonschema"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/hook/protohook"
	"github.com/mpreg/mpreg/internal/wire/cborext"
)

// checkMessage returns an error if t is a protobuf message that JSON and CBOR cannot carry in this program.
func checkMessage(t reflect.Type, d direction) error {
	switch kind := protohook.KindOf(t); {
	case kind == protohook.Opaque:
		return protohook.Unsupported(t)
	case kind == protohook.Adapted && d == toDecode:
		return protohook.CheckDecodable(t)
	case kind == protohook.Partial && d == toDecode:
		for _, f := range codec.Fields(t) {
			if f.Type.Kind() == reflect.Interface { // a oneof
				return protohook.Unsupported(t)
			}
		}
	}
	return nil
}

// messageSchema returns the schema of a message or enum that package mpregproto handles, or else nil.
func messageSchema(t reflect.Type, d direction) *jsonschema.Schema {
	if protohook.KindOf(t) != protohook.Adapted {
		return nil
	}
	return protohook.Installed().Schema(reflect.New(t).Interface(), d == toDecode)
}

// withoutWireKeywords returns a copy of a message's schema for its fingerprint, which must equal that of the
// previous release.
func withoutWireKeywords(s *jsonschema.Schema) *jsonschema.Schema {
	if s == nil {
		return nil
	}
	out := *s
	out.Extra = nil
	out.Items = withoutWireKeywords(s.Items)
	out.AdditionalProperties = withoutWireKeywords(s.AdditionalProperties)
	out.Properties = maps.Clone(s.Properties)
	for key, property := range s.Properties {
		out.Properties[key] = withoutWireKeywords(property)
	}
	return &out
}

// isObjectMessage reports whether package mpregproto decodes t from an object.
func isObjectMessage(t reflect.Type) bool {
	s := messageSchema(t, toDecode)
	return s != nil && s.Type == "object"
}

// replaceNilRequest sets v, an argument or an item of an input stream, to an empty message if it is a nil
// one and the function has no other parameter. That is the form of a gRPC handler, which never gets nil.
func (f *Func) replaceNilRequest(v reflect.Value) error {
	if v.Kind() != reflect.Pointer || !v.IsNil() || len(f.params) != 1 {
		return nil
	}
	t := v.Type().Elem()
	s := messageSchema(t, toDecode)
	if s == nil || t.Kind() != reflect.Struct {
		return nil
	}
	if acceptsNull := s.Type == "" && s.Types == nil; acceptsNull { // as google.protobuf.Value does
		return nil
	}
	v.Set(reflect.New(t))
	if s.Type != "object" {
		return nil
	}
	return codec.Raw(codec.JSON{}, []byte("{}")).DecodeArgument(v.Interface()) // checks required fields
}

// fillMessage decodes keyword arguments into a message as one object, so that they follow its rules
// for names and oneofs.
func fillMessage(message reflect.Value, kwargs map[string]codec.Value, arrays *arrayMeter) error {
	var c codec.Codec = codec.JSON{}
	for _, v := range kwargs {
		if cborext.IsBinary(v.Codec()) {
			c = v.Codec()
			break
		}
		if _, isJSON := v.Codec().(codec.JSON); !isJSON {
			c = codec.CBOR{} // JSON lacks NaN
		}
	}
	if kwargs == nil {
		kwargs = map[string]codec.Value{}
	}
	object, err := codec.Encode(c, kwargs)
	if err == nil {
		err = arrays.decode(object, message.Addr().Interface())
	}
	if err != nil {
		return invalidArgument("cannot decode keyword arguments as %s: %w", typeName(message.Type()), describeMismatch(err))
	}
	return nil
}
