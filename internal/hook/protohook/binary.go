package protohook

import "reflect"

// The keywords with which the schema of a message describes its wire format, for package contract.
const (
	KindKeyword   = "x-protobuf-type"
	NumberKeyword = "x-protobuf-number"
	OneofKeyword  = "x-protobuf-oneof"
)

// A BinaryAdapter converts messages to and from the items of the binary codec, which package cborext describes. Its
// methods take and return pointers to messages, and are safe for concurrent use.
type BinaryAdapter interface {
	// IsMessage implements [IsBinaryMessage].
	IsMessage(t reflect.Type) bool
	// Append appends the item of a message.
	Append(dst []byte, message any) ([]byte, error)
	// Decode replaces the content of a message. item is a message of any type name, or a map that contains messages.
	// If mustMatch is set, such a map must name a field.
	Decode(item []byte, message any, mustMatch bool) *Mismatch
	// Resolve decodes a message into the type that it names. The error may wrap cborext.ErrUnknownType.
	Resolve(item []byte) (message any, err error)
	// Name returns the full name of a message's type, or "" for a dynamic message without a descriptor.
	Name(message any) string
	// Has reports whether the program has the type with a full name.
	Has(name string) bool
	// HasUnknown reports whether a message has unknown fields, at any depth.
	HasUnknown(message any) bool
	// CheckKnown returns an error if a message in data, which is well-formed, has fields that its type here lacks. The
	// error wraps cborext.ErrUnknownType.
	CheckKnown(data []byte) error
	// Get returns the encoded part of a message at path, and reports whether there is one.
	Get(message any, path []string) (item []byte, ok bool)
	// CheckField returns an error if path leads to a message within message, and ends in a field that it lacks.
	CheckField(message any, path []string) error
	// Open returns item, the encoding of message, in a form in which a CBOR walk finds a value at path.
	Open(item []byte, message any, path []string) ([]byte, error)
}

// Binary asks codec.CBOR's Append to encode Value with the binary codec.
type Binary struct{ Value any }

var binaryAdapter BinaryAdapter

// InstallBinary sets the adapter of the binary codec. It must be called during initialization.
func InstallBinary(a BinaryAdapter) { binaryAdapter = a }

// Messages returns the adapter of the binary codec, or nil if the program lacks it.
func Messages() BinaryAdapter { return binaryAdapter }

// IsBinaryMessage reports whether the binary codec, which must be installed, writes the struct type t as a message.
// Unlike JSON and CBOR, it ignores any marshal methods.
func IsBinaryMessage(t reflect.Type) bool {
	return t.Kind() == reflect.Struct && binaryAdapter.IsMessage(t)
}
