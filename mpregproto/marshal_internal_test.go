package mpregproto

import (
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

func TestScannerLimitsDepth(t *testing.T) {
	wire, _ := proto.Marshal(&descriptorpb.DescriptorProto{NestedType: []*descriptorpb.DescriptorProto{{NestedType: []*descriptorpb.DescriptorProto{{}}}}})
	if s := scannerOf(&descriptorpb.DescriptorProto{}); !s.accepts(wire, 3) || s.accepts(wire, 2) {
		t.Error("want exactly three levels")
	}
}
