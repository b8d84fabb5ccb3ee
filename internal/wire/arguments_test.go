package wire_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/wire"
)

func TestSetArguments(t *testing.T) {
	const tooMany = "more than 1048576"
	many := "[" + strings.Repeat("0,", wire.MaxEntries) + "0]"
	for _, tt := range []struct {
		codec      codec.Codec
		body, want string
	}{
		{codec.JSON{}, " [1, [2]] ", "[1 [2]] map[]"},
		{codec.JSON{}, `{"a":1}`, "[] map[a:1]"},
		{codec.JSON{}, `{"a":1,"a":2}`, "[] map[a:2]"},
		{codec.JSON{}, `"text"`, `["text"] map[]`},
		{codec.JSON{}, "null", "[null] map[]"},
		{codec.JSON{}, "[1] 2", "invalid character"},
		{codec.JSON{}, many, tooMany},
		{codec.JSON{}, "[" + many + "]", "[[0,0,"},
		{codec.CBOR{}, "\x82\x01\x02", "[1 2] map[]"},
		{codec.CBOR{}, "\x09", "[9] map[]"},
		{codec.CBOR{}, "\x9a\x00\x10\x00\x01", tooMany},
		{codec.CBOR{}, "\xba\x00\x10\x00\x01", tooMany},
		{codec.CBOR{}, "\xd9\xd9\xf7\x9a\x00\x10\x00\x01", tooMany}, // behind a tag
		{codec.CBOR{}, "\x9a\xff", "EOF"},
	} {
		var c wire.Command
		err := c.SetArguments(codec.Raw(tt.codec, []byte(tt.body)))
		got := fmt.Sprint(c.Args, c.Kwargs)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, tt.want) {
			t.Errorf("%.20q: got %.100s, want %s", tt.body, got, tt.want)
		}
	}
}

func TestByteStringHead(t *testing.T) {
	for _, size := range []int{0, 23, 24, 255, 256, 65535, 65536} {
		data := make([]byte, size)
		want, err := codec.CBOR{}.Append(nil, data)
		if got := append(wire.ByteStringHead(size), data...); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%d bytes: head % x, %v", size, wire.ByteStringHead(size), err)
		}
	}
}
