package mpreggrpc

import (
	"reflect"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/protoadapt"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/mpregproto"
)

// asMessage accepts what gRPC's codec does. As there, a nil pointer stands for an empty message.
func asMessage(x any) (proto.Message, error) {
	var m proto.Message
	switch x := x.(type) {
	case proto.Message:
		m = x
	case protoadapt.MessageV1:
		m = protoadapt.MessageV2Of(x)
	default:
		return nil, status.Errorf(codes.Internal, "mpreggrpc: want a protobuf message, got %T", x)
	}
	if r := m.ProtoReflect(); !r.IsValid() {
		return r.New().Interface(), nil
	}
	return m, nil
}

// encode returns the binary form of the message x, which the caller may then change.
func encode(x any) (mpreg.Value, error) {
	m, err := asMessage(x)
	if err != nil {
		return mpreg.Value{}, err
	}
	data, err := mpregproto.Binary{}.Append(nil, m)
	if err != nil {
		return mpreg.Value{}, status.Errorf(codes.Internal, "mpreggrpc: %v", err)
	}
	return codec.Raw(mpregproto.Binary{}, data), nil
}

// decodeResponse replaces the content of the message dst.
func decodeResponse(v mpreg.Value, dst any) error {
	m, err := asMessage(dst)
	if err != nil {
		return err
	}
	proto.Reset(m) // null would leave it unchanged
	if err := v.DecodeResult(m); err != nil {
		return localError(codes.Internal, mpreg.ExecutedYes, "cannot decode the response: %v", err)
	}
	return nil
}

// move replaces the content of the message dst with that of src, which must not be used afterwards.
// Generated handlers allocate their own request, but the node has already decoded and validated one.
func move(dst, src any) error {
	if to, from := reflect.ValueOf(dst), reflect.ValueOf(src); to.IsValid() && to.Type() == from.Type() && !from.IsNil() {
		to.Elem().Set(from.Elem())
		return nil
	}
	v, err := encode(src)
	if err != nil {
		return err
	}
	m, err := asMessage(dst)
	if err != nil {
		return err
	}
	if err := v.Decode(m); err != nil {
		return status.Errorf(codes.Internal, "mpreggrpc: cannot decode the request: %v", err)
	}
	return nil
}
