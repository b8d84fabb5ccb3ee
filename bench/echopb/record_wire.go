package echopb

import (
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
)

// A Record's fields are grouped by type. These are the numbers at which the groups begin.
const (
	firstString = 2
	firstInt32  = 10
	firstInt64  = 29
	firstBool   = 31
	endOfRecord = 41
)

func (x *Record) strings() [firstInt32 - firstString]*string {
	return [...]*string{&x.Account, &x.Campaign, &x.Creative, &x.LandingPage, &x.Referrer, &x.UserAgent, &x.Region, &x.Locale}
}

func (x *Record) int32s() [firstInt64 - firstInt32]*int32 {
	return [...]*int32{
		&x.Width, &x.Height, &x.Position, &x.Attempt, &x.Priority, &x.BudgetCents, &x.BidCents, &x.FloorCents, &x.Segment, &x.Shard,
		&x.Version, &x.Score, &x.Rank, &x.Clicks, &x.Views, &x.AgeDays, &x.Minute, &x.Hour, &x.Weekday,
	}
}

func (x *Record) int64s() [firstBool - firstInt64]*int64 { return [...]*int64{&x.Session, &x.UserId} }

func (x *Record) bools() [endOfRecord - firstBool]*bool {
	return [...]*bool{&x.Mobile, &x.Secure, &x.Returning, &x.Muted, &x.Visible, &x.Billable, &x.Test, &x.Sampled, &x.Consented, &x.Cached}
}

// NewRecord returns a record of about 600 bytes, with every field set.
func NewRecord() *Record {
	x := &Record{N: 1}
	for i, s := range x.strings() {
		*s = strings.Repeat(string(rune('a'+i))+"-word ", 8)
	}
	for i, v := range x.int32s() {
		*v = 100_000 + int32(i)
	}
	for i, v := range x.int64s() {
		*v = 1<<40 + int64(i)
	}
	for _, v := range x.bools() {
		*v = true
	}
	return x
}

// SetN implements Payload.
func (x *Record) SetN(n int64) { x.N = n }

// GobEncode implements gob.GobEncoder.
func (x *Record) GobEncode() ([]byte, error) { return Marshal(x), nil }

// GobDecode implements gob.GobDecoder.
func (x *Record) GobDecode(b []byte) error { return x.ParseWire(b) }

// AppendWire implements Payload.
func (x *Record) AppendWire(b []byte) []byte {
	b = appendInt(b, 1, x.N)
	for i, s := range x.strings() {
		b = appendText(b, protowire.Number(firstString+i), *s)
	}
	for i, v := range x.int32s() {
		b = appendInt(b, protowire.Number(firstInt32+i), int64(*v))
	}
	for i, v := range x.int64s() {
		b = appendInt(b, protowire.Number(firstInt64+i), *v)
	}
	for i, v := range x.bools() {
		if *v {
			b = append(appendTag(b, protowire.Number(firstBool+i), protowire.VarintType), 1)
		}
	}
	return b
}

// ParseWire implements Payload.
//
//nolint:gosec // the switch bounds each index
func (x *Record) ParseWire(b []byte) error {
	texts, int32s, int64s, bools := x.strings(), x.int32s(), x.int64s(), x.bools()
	r := reader{data: b}
	for r.more() {
		switch field := r.field(); {
		case field == 0 || field >= endOfRecord:
			r.fail()
		case field >= firstBool:
			*bools[field-firstBool] = r.varint() != 0
		case field >= firstInt64:
			*int64s[field-firstInt64] = int64(r.varint())
		case field >= firstInt32:
			*int32s[field-firstInt32] = int32(r.varint())
		case field >= firstString:
			*texts[field-firstString] = string(r.bytes())
		default:
			x.N = int64(r.varint())
		}
	}
	return r.err
}
