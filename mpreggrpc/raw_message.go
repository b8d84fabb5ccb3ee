package mpreggrpc

import (
	"bytes"
	"errors"
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/bulk"
	"github.com/mpreg/mpreg/internal/cborhead"
	"github.com/mpreg/mpreg/mpregproto"
)

// itemHead starts a message in the binary codec. Its type name and its wire format follow; see docs/protocol/protobuf.md.
var itemHead = []byte("\xdampb1\x82")

// appendItem appends a message in the binary codec.
func appendItem(dst []byte, name string, wire []byte) []byte {
	dst = slices.Grow(dst, itemSize(name, wire))
	dst = appendText(append(dst, itemHead...), name)
	return append(cborhead.Append(dst, cborhead.Bytes, uint64(len(wire))), wire...)
}

// itemSize returns an upper bound of what appendItem appends.
func itemSize(name string, wire []byte) int {
	const maxHeads = 2 * 9
	return len(itemHead) + maxHeads + len(name) + len(wire)
}

func appendText(dst []byte, text string) []byte {
	return append(cborhead.Append(dst, cborhead.Text, uint64(len(text))), text...)
}

// wireFormat undoes appendItem. It reports false for any other value.
func wireFormat(v mpreg.Value) (wire []byte, ok bool) {
	rest, ok := bytes.CutPrefix(v.Bytes(), itemHead)
	if !ok || v.Codec().Name() != (mpregproto.Binary{}).Name() {
		return nil, false
	}
	_, rest, _ = cutString(rest, cborhead.Text)
	wire, _, ok = cutString(rest, cborhead.Bytes)
	return wire, ok
}

// cutString removes a CBOR string of the given major type from the start of data.
func cutString(data []byte, kind byte) (content, rest []byte, ok bool) {
	major, n, start := cborhead.Read(data, 0)
	if start < 0 || major != kind || n > uint64(len(data)-start) {
		return nil, nil, false
	}
	end := start + int(n)
	return data[start:end], data[end:], true
}

// A rawMessage is a message that is relayed without being decoded. Its methods are those that the codecs of gRPC, gogo and
// vtprotobuf look for.
type rawMessage struct {
	name string // of its type
	item []byte // in the binary codec
}

func (m *rawMessage) value() mpreg.Value {
	if m.item == nil {
		m.item = appendItem(nil, m.name, nil)
	}
	return binaryValue(m.item)
}

// Marshal returns the wire format.
func (m *rawMessage) Marshal() ([]byte, error) {
	wire, _ := wireFormat(m.value())
	return wire, nil
}

// Unmarshal copies the wire format.
func (m *rawMessage) Unmarshal(wire []byte) error {
	var buf []byte
	if len(wire) > bulk.Small {
		buf = bulk.Get(itemSize(m.name, wire))
	}
	m.item = appendItem(buf, m.name, wire)
	return nil
}

func (m *rawMessage) MarshalVT() ([]byte, error)    { return m.Marshal() }
func (m *rawMessage) UnmarshalVT(wire []byte) error { return m.Unmarshal(wire) }
func (m *rawMessage) Reset()                        { m.item = nil }
func (m *rawMessage) String() string                { return m.value().String() }
func (*rawMessage) ProtoMessage()                   {}

// A lentMessage is a response whose memory is reused once it has been sent, so every codec must copy it. Its unknown fields are
// the wire format.
type lentMessage struct{ emptypb.Empty }

func (m *lentMessage) Marshal() ([]byte, error)   { return proto.Marshal(&m.Empty) }
func (m *lentMessage) MarshalVT() ([]byte, error) { return m.Marshal() }
func (m *lentMessage) UnmarshalVT([]byte) error   { return errors.ErrUnsupported }
