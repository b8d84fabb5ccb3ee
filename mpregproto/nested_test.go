package mpregproto_test

import (
	"bytes"
	"fmt"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/typepb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit/allocs"
)

// pack wraps m in an Any, with the same bytes as decoding produces.
func pack(m proto.Message) *anypb.Any {
	packed := new(anypb.Any)
	if err := anypb.MarshalFrom(packed, m, proto.MarshalOptions{Deterministic: true}); err != nil {
		panic(err)
	}
	return packed
}

// wrappers are ways in which one Any can contain another.
var wrappers = map[string]func(*anypb.Any) *anypb.Any{
	"directly": func(inner *anypb.Any) *anypb.Any { return pack(inner) },
	"in a list": func(inner *anypb.Any) *anypb.Any {
		sibling := pack(wrapperspb.Bytes(make([]byte, 300)))
		options := []*typepb.Option{{Name: "a", Value: sibling}, {Name: "b", Value: inner}, {Name: "c"}}
		return pack(&typepb.Type{Name: "t", Options: options, Syntax: typepb.Syntax_SYNTAX_PROTO3})
	},
}

func nest(m *anypb.Any, depth int, wrap func(*anypb.Any) *anypb.Any) *anypb.Any {
	for range depth {
		m = wrap(m)
	}
	return m
}

func payload(size int) *anypb.Any { return pack(wrapperspb.Bytes(bytes.Repeat([]byte{7}, size))) }

func TestNestedAny(t *testing.T) {
	unknown := &anypb.Any{TypeUrl: "example.com/unknown.Type", Value: make([]byte, 1000)}
	for name, wrap := range wrappers {
		for _, innermost := range []*anypb.Any{payload(1), payload(200), payload(20_000), unknown, {}} {
			want := nest(innermost, 5, wrap)
			for _, c := range codecs {
				data, got := must(c.Append(nil, want)), new(anypb.Any)
				if err := c.Decode(data, got); err != nil || !bytes.Equal(got.GetValue(), want.GetValue()) {
					t.Errorf("%s, %s, %d bytes: the message has changed; error %v", name, c.Name(), len(innermost.GetValue()), err)
				}
			}
			if innermost != unknown {
				got := new(anypb.Any)
				if err := protojson.Unmarshal(must(codec.JSON{}.Append(nil, want)), got); err != nil || !proto.Equal(got, want) {
					t.Errorf("%s, %d bytes: protojson reads another message; error %v", name, len(innermost.GetValue()), err)
				}
			}
		}
	}
}

func TestNestedAnyIsNotCopiedAtEachLevel(t *testing.T) {
	const size, depth = 256 << 10, 60
	for name, wrap := range wrappers {
		m := nest(payload(size), depth, wrap)
		var err error
		allocated := allocs.Bytes(t, func() { err = codec.CBOR{}.Decode(must(codec.CBOR{}.Append(nil, m)), new(anypb.Any)) })
		if copies := allocated / size; err != nil || copies > depth/2 {
			t.Errorf("%s: a round trip allocates %d times the content; error %v", name, copies, err)
		}
	}
}

func BenchmarkNestedAny(b *testing.B) {
	for _, depth := range []int{50, 500} {
		m := nest(payload(depth*2000), depth, wrappers["directly"])
		data := must(codec.CBOR{}.Append(nil, m))
		b.Run(fmt.Sprintf("encode/depth=%d", depth), func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				must(codec.CBOR{}.Append(nil, m))
			}
		})
		b.Run(fmt.Sprintf("decode/depth=%d", depth), func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				must(0, codec.CBOR{}.Decode(data, new(anypb.Any)))
			}
		})
	}
}
