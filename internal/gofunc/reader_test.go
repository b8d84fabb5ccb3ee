package gofunc_test

import (
	"bytes"
	"testing"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/gofunc"
)

func TestByteString(t *testing.T) {
	for _, size := range []int{0, 23, 24, 255, 256, 65535, 65536} {
		want := bytes.Repeat([]byte{7}, size)
		data, err := codec.CBOR{}.Append(nil, want)
		if err != nil {
			t.Fatal(err)
		}
		got, ok := gofunc.ByteString(codec.Raw(codec.CBOR{}, data))
		if ok != (size >= 24) || ok && (!bytes.Equal(got, want) || cap(got) != size) {
			t.Errorf("%d bytes: got %d with capacity %d, %v", size, len(got), cap(got), ok)
		}
		for name, v := range map[string]codec.Value{
			"truncated": codec.Raw(codec.CBOR{}, data[:len(data)-1]),
			"too long":  codec.Raw(codec.CBOR{}, append(data, 0)),
			"JSON":      codec.Raw(codec.JSON{}, data),
		} {
			if _, ok := gofunc.ByteString(v); ok {
				t.Errorf("%d bytes, %s: accepted", size, name)
			}
		}
	}
}
