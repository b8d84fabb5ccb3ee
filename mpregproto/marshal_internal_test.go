package mpregproto

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/mpreg/mpreg/internal/testkit/shoppb"
)

// trusting has methods like those of vtprotobuf, which check nothing.
type trusting struct {
	proto.Message
	wire  []byte
	calls int
}

func (m *trusting) SizeVT() int { return len(m.wire) }

func (m *trusting) MarshalToSizedBufferVT(data []byte) (int, error) { return copy(data, m.wire), nil }

func (m *trusting) UnmarshalVT([]byte) error {
	m.calls++
	return nil
}

func TestVTMethodsGetOnlyValidData(t *testing.T) {
	for sku, valid := range map[string]bool{"é": true, "\xff": false} {
		wire := protowire.AppendString([]byte{1<<3 | 2}, sku)
		m := &trusting{Message: &shoppb.Item{Sku: "\xff"}, wire: wire}
		if _, err := appendMessage(nil, m, m.ProtoReflect().Descriptor()); (err == nil) != valid {
			t.Errorf("encoding %q: %v", sku, err)
		}
		if err := unmarshal(wire, m, false); (err == nil) != valid || (m.calls == 1) != valid {
			t.Errorf("decoding %q: %d calls, %v", sku, m.calls, err)
		}
	}
}

func TestScannerChecksEveryFormOfField(t *testing.T) {
	text := &scanner{
		dense:  []scannedField{1: {isString: true}, 16: {isString: true}},
		sparse: map[protowire.Number]scannedField{1000: {isString: true}},
	}
	s := &scanner{dense: []scannedField{2: {message: text}}}
	field := func(number uint64, content string) []byte {
		return protowire.AppendString(protowire.AppendVarint(nil, number<<3|uint64(protowire.BytesType)), content)
	}
	const numbers = "\x18\xff\x01" + "\x88\x02\x01" + "\x1d\xff\xff\xff\xff" + "\x89\x02\xff\xff\xff\xff\xff\xff\xff\xff"
	for _, number := range []uint64{1, 16, 1000} {
		for _, size := range []int{0, 125, 126, 300} {
			for last, valid := range map[string]bool{"é": true, "a\xff": false} {
				inner := field(number, strings.Repeat("a", size)+last)
				if s.accepts(field(2, numbers+string(inner)+numbers), 2) != valid {
					t.Errorf("field %d with %d bytes before %q: want %v", number, size, last, valid)
				}
				for end := 1; end < len(inner); end++ {
					if text.accepts(inner[:end], 1) {
						t.Fatalf("accepted %d of %d bytes of field %d", end, len(inner), number)
					}
				}
			}
		}
	}
	if text.accepts(field(1<<32|1, "\xff"), 1) {
		t.Error("accepted a number that the generated code truncates to that of a string")
	}
	for _, truncated := range []string{"\x18", "\x18\xff", "\x88", "\x1d\x00", "\x19\x00\x00\x00\x00"} {
		if text.accepts([]byte(truncated), 1) {
			t.Errorf("accepted %q", truncated)
		}
	}
}

func TestScannerLimitsDepth(t *testing.T) {
	wire, _ := proto.Marshal(&descriptorpb.DescriptorProto{NestedType: []*descriptorpb.DescriptorProto{{NestedType: []*descriptorpb.DescriptorProto{{}}}}})
	if s := scannerOf(&descriptorpb.DescriptorProto{}); !s.accepts(wire, 3) || s.accepts(wire, 2) {
		t.Error("want exactly three levels")
	}
}
