// Package mpregproto lets calls carry messages of google.golang.org/protobuf, so
// that a unary gRPC handler can be registered unchanged:
//
//	import _ "github.com/mpreg/mpreg/mpregproto"
//
//	err := server.Register("GetFeature", guide.GetFeature)
//
// Import it in every program that encodes or decodes messages. Nodes that only relay them do not need
// it. A package that uses messages while it is being initialized must import it itself.
//
// Unless you set a codec, messages travel between Go programs in the codec [Binary], which has the compatibility
// rules of gRPC. docs/guides/protobuf.md lists the exceptions. The rest of this page is about messages in the JSON
// and CBOR codecs, which other callers and workers use.
//
// # Encoding
//
// A message may be an argument, a result or a stream item, or any part of one. It is an object in the
// JSON mapping of protobuf, which [google.golang.org/protobuf/encoding/protojson] can read. These
// choices let a call graph pass any field on to another function:
//
//   - Keys are the field names of the .proto file.
//   - Fields are present even if they have their default value. An unset field that has explicit
//     presence is null. Unset members of a oneof are omitted.
//   - 64-bit integers are numbers, not strings.
//   - In CBOR, bytes are byte strings, and NaN and the infinities are floats.
//
// An Any whose type is not linked into the program, and a FieldMask that has no text form, are encoded
// as ordinary messages. Unknown fields are not encoded. A nil message is null.
//
// # Decoding
//
// Decoding accepts that form and everything that protojson writes. It ignores unknown fields, but
// rejects an argument that has only unknown fields, an unknown enum name and a missing required field.
//
// A message type with its own JSON or text methods is encoded by those.
package mpregproto

import (
	"reflect"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/mpreg/mpreg/internal/hook/protohook"
	"github.com/mpreg/mpreg/internal/wire/cborext"
)

func init() { //nolint:gochecknoinits // the purpose of importing this package
	protohook.Install(adapter{})
	protohook.InstallBinary(binaryAdapter{})
	cborext.SetBinaryCodec(Binary{})
}

// adapter implements [protohook.Adapter].
type adapter struct{}

func (adapter) Handles(t reflect.Type) bool {
	if t.Kind() == reflect.Int32 {
		return t.Implements(reflect.TypeFor[protoreflect.Enum]())
	}
	return reflect.PointerTo(t).Implements(reflect.TypeFor[proto.Message]())
}

func reflectMessage(x any) protoreflect.Message {
	return x.(proto.Message).ProtoReflect() //nolint:forcetypeassert // checked by Handles
}

// form is the way in which a message is encoded.
type form uint8

const (
	formObject  form = iota // an object of its fields
	formWrapper             // the value of its only field
	formText                // a string, as protojson writes it
	formJSON                // the JSON value that it represents
	formAny                 // the embedded message, with the key "@type"
)

const (
	fieldMaskName = "google.protobuf.FieldMask"
	valueName     = "google.protobuf.Value"
	nullName      = "google.protobuf.NullValue"
	typeKey       = "@type"
)

func formOf(d protoreflect.MessageDescriptor) form {
	if d.FullName().Parent() != "google.protobuf" {
		return formObject
	}
	switch d.Name() {
	case "BoolValue", "BytesValue", "StringValue", "FloatValue", "DoubleValue",
		"Int32Value", "Int64Value", "UInt32Value", "UInt64Value":
		return formWrapper
	case "Timestamp", "Duration", "FieldMask":
		return formText
	case "Struct", "Value", "ListValue":
		return formJSON
	case "Any":
		return formAny
	}
	return formObject
}

// nullIsValue reports whether null sets the field f instead of leaving it unset.
func nullIsValue(f protoreflect.FieldDescriptor) bool {
	return f.Message() != nil && f.Message().FullName() == valueName || f.Enum() != nil && f.Enum().FullName() == nullName
}

// oneofOf returns the oneof that the .proto file declares around f, or nil.
func oneofOf(f protoreflect.FieldDescriptor) protoreflect.OneofDescriptor {
	if oneof := f.ContainingOneof(); oneof != nil && !oneof.IsSynthetic() {
		return oneof
	}
	return nil
}

// anyFields returns the fields type_url and value of an Any.
func anyFields(m protoreflect.Message) (url, value protoreflect.FieldDescriptor) {
	fields := m.Descriptor().Fields()
	return fields.ByName("type_url"), fields.ByName("value")
}
