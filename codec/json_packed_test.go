package codec_test

import (
	"bytes"
	"fmt"
	"reflect"
	"testing"

	"pgregory.net/rapid"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/jsontext/packed"
)

var packedCodec, _ = packed.Codec.(codec.Codec)

func unpack(v codec.Value) codec.Value {
	v, _ = v.In(codec.JSON{})
	return v
}

type blocks[B, F any] struct {
	Name   string
	Bytes  B
	Floats []F
	Rows   map[string][]F
}

func blocksOf[F any](number *rapid.Generator[F]) *rapid.Generator[any] {
	floats := rapid.OneOf(rapid.SliceOfN(number, 14, 20), rapid.SliceOf(number))
	return rapid.Custom(func(t *rapid.T) any {
		return blocks[[]byte, F]{
			rapid.String().Draw(t, "name"), rapid.SliceOfN(rapid.Byte(), 60, 70).Draw(t, "bytes"),
			floats.Draw(t, "floats"), rapid.MapOfN(rapid.String(), floats, 0, 2).Draw(t, "rows"),
		}
	})
}

// checkPacked checks that data decodes like the JSON that it expands to.
func checkPacked(t interface{ Errorf(string, ...any) }, data []byte) {
	v := codec.Raw(packedCodec, data)
	text := unpack(v)
	if bound := packed.MaxSize(data); int64(len(text.Bytes())) > bound {
		t.Errorf("%d bytes exceed the bound %d", len(text.Bytes()), bound)
	}
	for _, target := range []any{
		blocks[[]byte, float32]{}, blocks[[]byte, float64]{}, blocks[string, any]{}, blocks[codec.Value, int]{},
		struct{ Name string }{}, map[string]any{}, []byte{}, []float32{},
	} {
		got, want := reflect.New(reflect.TypeOf(target)), reflect.New(reflect.TypeOf(target))
		err, wantErr := v.DecodeArgument(got.Interface()), text.DecodeArgument(want.Interface())
		if fmt.Sprint(err) != fmt.Sprint(wantErr) || err == nil && fmt.Sprintf("%#v", got.Elem()) != fmt.Sprintf("%#v", want.Elem()) {
			t.Errorf("%T: got %v, %v; want %v, %v", target, got, err, want, wantErr)
		}
	}
}

func TestPackedMeansJSON(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		x := rapid.OneOf(blocksOf(rapid.Float32()), blocksOf(rapid.Float64())).Draw(t, "value")
		v, err := codec.Encode(packedCodec, x)
		want, wantErr := codec.Encode(nil, x)
		if got := unpack(v).Bytes(); !bytes.Equal(got, want.Bytes()) || fmt.Sprint(err) != fmt.Sprint(wantErr) {
			t.Fatalf("got %s, %v; want %s, %v", got, err, want.Bytes(), wantErr)
		}
		checkPacked(t, v.Bytes())
	})
}

func TestPackedNeedsNoText(t *testing.T) {
	x := blocks[[]byte, float32]{Bytes: make([]byte, 3000), Floats: make([]float32, 1000)}
	if v, _ := codec.Encode(packedCodec, x); len(v.Bytes()) > 7100 || !codec.StaysOnTypedPath(packedCodec, x) {
		t.Errorf("the value has %d bytes, or is expanded to be decoded", len(v.Bytes()))
	}
}

func FuzzPacked(f *testing.F) {
	for _, seed := range []string{
		"\"\x01\x00\x00\x00\x00\x02ab\"", "[\x01\x05\x00\x00\x00\x04\x00\x00\x80\x3f]", "[\x01\x04\x00\x00\x00\x04\x00\x00\xc0\x7f]",
		"[\x01\x00\x00\x00\x00\x03\xd7\x6d\xf8]", "\"\x01\x00\x00\x00\x00\x01a\" 1", "[\x01\x04\x00\x00\x00\x03abc]", "\"\x01\x00\xff\xff\xff\xff",
		"{\"Name\":\"\x01\x00\x00\x00\x00\x01\"\",\"Floats\":[\x01\x08\x00\x00\x00\x08abcdefgh]}",
	} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) { checkPacked(t, data) })
}
