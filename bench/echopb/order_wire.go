package echopb

import (
	"fmt"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/types/known/timestamppb"
)

// NewOrder returns an order with ten lines.
func NewOrder() *Order {
	x := &Order{
		N:        1,
		Customer: "customer-4711",
		State:    Order_STATE_PAID,
		Created:  timestamppb.New(time.Unix(1_700_000_000, 250_000_000)),
		Labels:   map[string]string{"channel": "web", "region": "eu"},
		Payment:  &Order_CardToken{CardToken: "card-0123456789"},
	}
	for i := range int32(10) {
		x.Lines = append(x.Lines, &Order_Line{Sku: fmt.Sprint("sku-", 1000+i), Quantity: i + 1, UnitCents: 1999, WeightKg: 0.25})
	}
	return x
}

// SetN implements Payload.
func (x *Order) SetN(n int64) { x.N = n }

// GobEncode implements gob.GobEncoder.
func (x *Order) GobEncode() ([]byte, error) { return Marshal(x), nil }

// GobDecode implements gob.GobDecoder.
func (x *Order) GobDecode(b []byte) error { return x.ParseWire(b) }

// AppendWire implements Payload.
func (x *Order) AppendWire(b []byte) []byte {
	var start int
	b = appendInt(b, 1, x.N)
	b = appendText(b, 2, x.Customer)
	b = appendInt(b, 3, int64(x.State))
	if x.Created != nil {
		b, start = beginNested(b, 4)
		b = appendInt(b, 1, x.Created.Seconds)
		b = appendInt(b, 2, int64(x.Created.Nanos))
		b = endNested(b, start)
	}
	for _, line := range x.Lines {
		b, start = beginNested(b, 5)
		b = appendText(b, 1, line.Sku)
		b = appendInt(b, 2, int64(line.Quantity))
		b = appendInt(b, 3, line.UnitCents)
		b = appendDouble(b, 4, line.WeightKg)
		b = endNested(b, start)
	}
	for key, value := range x.Labels {
		b, start = beginNested(b, 6)
		b = appendText(b, 1, key)
		b = appendText(b, 2, value)
		b = endNested(b, start)
	}
	// These fields have presence, so their default values are sent too.
	switch payment := x.Payment.(type) {
	case *Order_CardToken:
		b = protowire.AppendString(appendTag(b, 7, protowire.BytesType), payment.CardToken)
	case *Order_Voucher:
		b = protowire.AppendVarint(appendTag(b, 8, protowire.VarintType), uint64(payment.Voucher))
	}
	if x.Note != nil {
		b = protowire.AppendString(appendTag(b, 9, protowire.BytesType), *x.Note)
	}
	return b
}

// ParseWire implements Payload.
func (x *Order) ParseWire(b []byte) error {
	r := reader{data: b}
	for r.more() {
		switch r.field() {
		case 1:
			x.N = int64(r.varint())
		case 2:
			x.Customer = string(r.bytes())
		case 3:
			x.State = Order_State(r.varint())
		case 4:
			r.check(x.parseCreated(r.bytes()))
		case 5:
			r.check(x.parseLine(r.bytes()))
		case 6:
			r.check(x.parseLabel(r.bytes()))
		case 7:
			x.Payment = &Order_CardToken{CardToken: string(r.bytes())}
		case 8:
			x.Payment = &Order_Voucher{Voucher: int64(r.varint())}
		case 9:
			x.Note = new(string(r.bytes()))
		default:
			r.fail()
		}
	}
	return r.err
}

func (x *Order) parseCreated(b []byte) error {
	x.Created = new(timestamppb.Timestamp)
	r := reader{data: b}
	for r.more() {
		switch r.field() {
		case 1:
			x.Created.Seconds = int64(r.varint())
		case 2:
			x.Created.Nanos = int32(r.varint())
		default:
			r.fail()
		}
	}
	return r.err
}

func (x *Order) parseLine(b []byte) error {
	line := new(Order_Line)
	r := reader{data: b}
	for r.more() {
		switch r.field() {
		case 1:
			line.Sku = string(r.bytes())
		case 2:
			line.Quantity = int32(r.varint())
		case 3:
			line.UnitCents = int64(r.varint())
		case 4:
			line.WeightKg = r.double()
		default:
			r.fail()
		}
	}
	x.Lines = append(x.Lines, line)
	return r.err
}

func (x *Order) parseLabel(b []byte) error {
	var key, value string
	r := reader{data: b}
	for r.more() {
		switch r.field() {
		case 1:
			key = string(r.bytes())
		case 2:
			value = string(r.bytes())
		default:
			r.fail()
		}
	}
	if x.Labels == nil {
		x.Labels = make(map[string]string)
	}
	x.Labels[key] = value
	return r.err
}
