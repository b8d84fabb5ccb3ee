package mpreggrpc

import (
	"reflect"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/protoadapt"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/mpregproto"
)

// asMessage accepts what gRPC's codec does. As there, nil stands for an empty message.
func asMessage(x any) (proto.Message, error) {
	var m proto.Message
	switch x := x.(type) {
	case nil:
		return new(emptypb.Empty), nil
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

// appendMessage appends the binary form of m to dst, and also returns it as a value.
func appendMessage(dst []byte, m proto.Message) ([]byte, mpreg.Value, error) {
	data, err := mpregproto.Binary{}.Append(dst, m)
	if err != nil {
		return dst, mpreg.Value{}, status.Errorf(codes.Internal, "mpreggrpc: %v", err)
	}
	return data, codec.Raw(mpregproto.Binary{}, data[len(dst):]), nil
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
func move(dst proto.Message, src any) error {
	if v, ok := src.(*structpb.Value); ok && v == nil { // from JSON
		src = structpb.NewNullValue()
	}
	m, err := asMessage(src)
	if err != nil || m == dst {
		return err
	}
	if to, from := reflect.ValueOf(dst), reflect.ValueOf(m); to.Type() == from.Type() {
		to.Elem().Set(from.Elem())
		return nil
	}
	data, err := proto.Marshal(m)
	if err == nil {
		err = proto.Unmarshal(data, dst)
	}
	if err != nil {
		return status.Errorf(codes.Internal, "mpreggrpc: cannot decode the request as %T: %v", dst, err)
	}
	return nil
}
