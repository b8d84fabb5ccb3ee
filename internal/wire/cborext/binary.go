package cborext

import "errors"

// BinaryName is the name of the binary protobuf codec on the wire.
const BinaryName = "cbor+protobuf"

// ErrUnknownType reports a message whose type is not linked into the program.
var ErrUnknownType = errors.New("unknown protobuf message type")

// Codec is codec.Codec, whose package imports this one.
type Codec interface {
	Name() string
	Append(dst []byte, v any) ([]byte, error)
	Decode(data []byte, v any) error
}

// AppendWithin is c.Append for a sender whose messages may have limit bytes, or 0 if that is unknown. JSON and CBOR then fail
// with [ErrTooLarge] as soon as the parts that v shares have taken it beyond the limit. Package codec sets it.
var AppendWithin func(c Codec, dst []byte, v any, limit int64) ([]byte, error)

var binaryCodec Codec

// SetBinaryCodec makes the binary codec known. It must be called during initialization.
func SetBinaryCodec(c Codec) { binaryCodec = c }

// BinaryCodec returns the binary codec, or nil if the program lacks it.
func BinaryCodec() Codec { return binaryCodec }

// IsBinary reports whether c is the binary codec.
func IsBinary(c Codec) bool { return c != nil && c == binaryCodec }
