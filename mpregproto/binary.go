package mpregproto

import (
	"errors"
	"fmt"
	"reflect"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/protoadapt"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/hook/protohook"
	"github.com/mpreg/mpreg/internal/logging"
	"github.com/mpreg/mpreg/internal/typemap"
	"github.com/mpreg/mpreg/internal/wire/cborext"
)

// Binary is the codec that writes messages in protobuf's wire format, and all other values as [codec.CBOR] does.
// It is the default for values whose types hold messages. To use it for all values, and never fall back to field names:
//
//	client := mpreg.NewClient(url, mpreg.UseCodec(mpregproto.Binary{}))
//
// When one message type is decoded into another, the rules of gRPC apply: only field numbers and
// wire types matter, and unknown fields and enum values are kept. Decoding a message into any other
// type, transcoding it and looking up a field in it need its type to be registered in the program,
// as generated types are.
//
// Binary uses the methods that vtprotobuf generates, if a message has them. Every program that imports this package can
// decode its values. The zero value is ready to use.
type Binary struct{}

// Name returns "cbor+protobuf".
func (Binary) Name() string { return cborext.BinaryName }

// Append appends the encoding of v to dst. It fails where [codec.CBOR.Append] does.
func (b Binary) Append(dst []byte, v any) ([]byte, error) {
	switch v := v.(type) {
	case nil, bool, int, int64, float64, string, []byte:
		return codec.CBOR{}.Append(dst, v)
	case proto.Message:
		if p := reflect.ValueOf(v); p.Kind() == reflect.Pointer && !p.IsNil() && protohook.IsBinaryMessage(p.Type().Elem()) {
			out, err := binaryAdapter{}.Append(dst, v)
			if err != nil {
				return dst, fmt.Errorf("encode %T as %s: %w", v, b.Name(), err)
			}
			return out, nil
		}
	}
	return codec.CBOR{}.Append(dst, protohook.Binary{Value: v})
}

// Decode decodes data into the variable that v points to, by the rules of [codec.CBOR.Decode] outside messages.
func (b Binary) Decode(data []byte, v any) error {
	if p, ok := v.(*codec.Value); ok && p != nil { // Value.Decode would alias data
		err := codec.CBOR{}.Decode(data, p)
		*p = codec.Raw(b, p.Bytes())
		return err
	}
	return codec.Raw(b, data).Decode(v)
}

// binaryAdapter implements [protohook.BinaryAdapter].
type binaryAdapter struct{}

// binaryMessages caches binaryAdapter.IsMessage.
var binaryMessages typemap.Map[bool]

func (binaryAdapter) IsMessage(t reflect.Type) bool {
	is, ok := binaryMessages.Load(t)
	if !ok {
		is = protohook.IsMessage(t) && adapter{}.Handles(t)
		binaryMessages.Add(t, is)
	}
	return is
}

func (binaryAdapter) Append(dst []byte, message any) ([]byte, error) {
	m := message.(proto.Message) //nolint:forcetypeassert // as in reflectMessage
	d := m.ProtoReflect().Descriptor()
	if d == nil {
		return dst, errors.New("dynamic message has no descriptor")
	}
	return appendMessage(dst, m, d)
}

func (binaryAdapter) Decode(item []byte, message any, mustMatch bool) *mismatch {
	dst := message.(proto.Message) //nolint:forcetypeassert // as in reflectMessage
	if dst.ProtoReflect().Descriptor() == nil {
		return mismatchf("cannot be decoded into a dynamic message without a descriptor")
	}
	return (&itemDecoder{mustMatch: mustMatch}).message(item, dst)
}

func (binaryAdapter) Resolve(item []byte) (any, error) {
	closed := item
	if cborext.MessageKindOf(item) == cborext.OpenMessage {
		open, err := readOpen(item)
		if err != nil {
			return nil, err
		}
		closed = open.rest
	}
	name, _, err := cborext.ReadMessage(closed)
	if err != nil {
		return nil, err
	}
	t, err := protoregistry.GlobalTypes.FindMessageByName(protoreflect.FullName(name))
	if err != nil {
		return nil, fmt.Errorf("%w %q: import its Go package on this side too", cborext.ErrUnknownType, logging.Truncate(string(name)))
	}
	message := t.New().Interface()
	if wrong := new(itemDecoder).message(item, message); wrong != nil {
		return nil, fmt.Errorf("a message of type %s %s", name, wrong.Reason)
	}
	return protoadapt.MessageV1Of(message), nil // old generated code has its fields behind a wrapper
}
