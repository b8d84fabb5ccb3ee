package wire_test

import (
	"context"
	"math"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"pgregory.net/rapid"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// inputFrame is a PULL, an INPUT or an END.
type inputFrame struct {
	ID            uint64
	Credit, Items int64
	Item          codec.Value
}

func decodeInputFrame(h wire.FrameHeader, body []byte) (in inputFrame, err error) {
	switch in.ID = h.ID; h.Kind {
	case wire.KindPull:
		in.Credit, err = wire.DecodePull(body)
	case wire.KindEnd:
		in.Items, err = wire.DecodeEnd(body)
	default:
		in.Item, err = wire.DecodeInputItem(body, lookupCodec)
	}
	return in, err
}

func writeInputFrame(f *wire.Frame, h wire.FrameHeader, in inputFrame) error {
	switch h.Kind {
	case wire.KindPull:
		f.Pull(in.ID, in.Credit)
	case wire.KindEnd:
		f.End(in.ID, in.Items)
	default:
		return f.InputItem(in.ID, in.Item, 0)
	}
	return nil
}

func TestInputVectors(t *testing.T) {
	runFrames(t, "frame_input.json", decodeInputFrame, func(t *testing.T, data []byte) inputFrame {
		in := load[struct {
			ID            uint64
			Credit, Items int64
			Item          vectorValue
		}](t, data)
		return inputFrame{in.ID, in.Credit, in.Items, in.Item.Value}
	}, writeInputFrame)
}

func TestPullIsBounded(t *testing.T) {
	for credit, want := range map[int64]int64{-1: 0, math.MaxInt64: wire.MaxWindowBytes} {
		var f wire.Frame
		f.Pull(3, credit)
		if got, err := decodeInputFrame(split(t, frameBytes(&f))); err != nil || got.Credit != want {
			t.Errorf("credit %d: got %d, %v; want %d", credit, got.Credit, err, want)
		}
	}
}

// If the two ends disagreed on the cost of an item, the stream would stall or overrun its window.
func TestInputCostSurvivesEncoding(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var f wire.Frame
		item := frameValues.Draw(t, "item")
		if err := f.InputItem(7, item, 0); err != nil {
			t.Fatal(err)
		}
		h, body, _ := wire.DecodeFrameHeader(frameBytes(&f))
		got, err := decodeInputFrame(h, body)
		if err != nil || cost(got.Item) != cost(item) {
			t.Fatalf("the cost was %d and is %d, %v", cost(item), cost(got.Item), err)
		}
	})
	if null, digit := cost(codec.Value{}), cost(raw("7")); null != 68 || digit != 65 {
		t.Errorf("null costs %d and a digit %d, want 68 and 65", null, digit)
	}
}

func TestInputItemLimit(t *testing.T) {
	const size = 6 // header, codec, length and digit
	var f wire.Frame
	if err := f.InputItem(7, raw("1"), size); err != nil {
		t.Fatal(err)
	}
	if e := wireError(t, f.InputItem(7, raw("1"), size-1)); e.Code != rpcerr.ResourceExhausted || e.Details["limit"] != "message_bytes" || f.Size() != 0 {
		t.Errorf("got %v; %d bytes are left", e, f.Size())
	}
}

func TestMisplacedInputIsNotEncoded(t *testing.T) {
	var f wire.Frame
	input := new(wire.Input).Value()
	keyword := &wire.Request{Commands: []wire.Command{{Name: "f", Function: "f", Kwargs: map[string]codec.Value{"k": input}}}}
	for name, err := range map[string]error{
		"keyword":    f.Request(1, keyword),
		"item":       f.Item(1, input, 0),
		"input item": f.InputItem(1, input, 0),
		"result":     f.Response(1, &wire.Response{Results: []wire.Result{{Value: input}}}, 0),
		"decoding":   input.Decode(new(any)),
	} {
		if err == nil || !strings.Contains(err.Error(), "value is an input stream") {
			t.Errorf("%s: got %v, want the text %q", name, err, "value is an input stream")
		}
	}
}

type nullSource struct{}

func (nullSource) Next(context.Context) (codec.Value, error) { return codec.Value{}, nil }

func TestInputIsClaimedOnce(t *testing.T) {
	input := wire.NewInput(nullSource{})
	if input.Claimed() || (*wire.Input)(nil).Claimed() {
		t.Fatal("claimed too early")
	}
	var winners atomic.Int32
	var attempts sync.WaitGroup
	for range 8 {
		attempts.Go(func() {
			if input.Claim() != nil {
				winners.Add(1)
			}
		})
	}
	if attempts.Wait(); winners.Load() != 1 || !input.Claimed() {
		t.Errorf("%d attempts got the source; claimed: %v", winners.Load(), input.Claimed())
	}
}

func cost(item codec.Value) int64 { return wire.InputCost(len(item.Bytes())) }
