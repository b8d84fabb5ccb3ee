package outgoing

import (
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/hook/mirrorhook"
	"github.com/mpreg/mpreg/internal/wire"
)

// Direct encodes x with encode, which writes in c. If it reports false, the caller must encode the mirror of x instead.
func Direct(c codec.Codec, x *mirrorhook.Viewed, encode func(any) (codec.Value, error)) (_ codec.Value, ok bool) {
	if !wire.IsBuiltin(c) && c != wire.Packed {
		return codec.Value{}, false
	}
	v, err := encode(x)
	return v, err == nil && checkUTF8(v, x) == nil
}

// AppendDirect is [Direct] in the form of [Append].
func AppendDirect(dst []byte, c codec.Codec, x *mirrorhook.Viewed) (_ []byte, _ codec.Value, ok bool) {
	out := dst
	v, ok := Direct(c, x, func(x any) (v codec.Value, err error) {
		out, v, err = appendValue(dst, c, x, 0)
		return v, err
	})
	if !ok {
		return dst, codec.Value{}, false
	}
	return out, v, true
}
