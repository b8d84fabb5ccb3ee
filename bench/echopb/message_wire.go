package echopb

import "bytes"

// SetN implements Payload.
func (x *Message) SetN(n int64) { x.N = n }

// GobEncode implements gob.GobEncoder.
func (x *Message) GobEncode() ([]byte, error) { return Marshal(x), nil }

// GobDecode implements gob.GobDecoder.
func (x *Message) GobDecode(b []byte) error { return x.ParseWire(b) }

// AppendWire implements Payload.
func (x *Message) AppendWire(b []byte) []byte {
	b = appendText(b, 1, x.Name)
	b = appendInt(b, 2, x.N)
	return appendText(b, 3, x.Data)
}

// ParseWire implements Payload.
func (x *Message) ParseWire(b []byte) error {
	r := reader{data: b}
	for r.more() {
		switch r.field() {
		case 1:
			x.Name = string(r.bytes())
		case 2:
			x.N = int64(r.varint())
		case 3:
			x.Data = bytes.Clone(r.bytes())
		default:
			r.fail()
		}
	}
	return r.err
}
