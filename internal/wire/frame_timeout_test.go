package wire_test

import (
	"bytes"
	"testing"
	"time"

	"github.com/mpreg/mpreg/internal/wire"
)

func TestSetFrameTimeout(t *testing.T) {
	for left, want := range map[time.Duration]time.Duration{
		2 * time.Hour:          time.Hour,
		59 * time.Minute:       59 * time.Minute,
		100 * time.Microsecond: 100 * time.Microsecond,
		-time.Second:           time.Microsecond, // 0 would mean no timeout
	} {
		r := &wire.Request{Commands: []wire.Command{{Name: "f", Function: "f"}}}
		r.SetTimeout(time.Hour)
		var f wire.Frame
		if err := f.Request(300, r); err != nil {
			t.Fatal(err)
		}
		frame := bytes.Join(f.Parts(nil), nil)
		wire.SetFrameTimeout(frame, left)
		head, body, err := wire.DecodeFrameHeader(frame)
		if err != nil {
			t.Fatal(err)
		}
		got, err := new(wire.RequestBuffer).Decode(head, body, nil, new(wire.DecodeCache))
		if err != nil || got.Timeout().Round(time.Microsecond) != want || got.Commands[0].Function != "f" {
			t.Errorf("with %v left: %+v, %v; want a timeout of %v", left, got, err, want)
		}
	}
}
