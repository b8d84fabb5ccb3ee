package wire_test

import (
	"math"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// eventFrame is a decoded EVENT frame.
type eventFrame struct {
	ID    uint64
	Event *wire.Event
}

// jsonEvent is an event in a vector.
type jsonEvent struct {
	wire.Event
	Error *wire.JSONError `json:"error"`
}

func (e jsonEvent) decoded() *wire.Event {
	e.Event.Error = e.Error.Decoded()
	return &e.Event
}

func loadEvent(t *testing.T, data []byte) eventFrame {
	t.Helper()
	in := load[struct {
		ID    uint64    `json:"id"`
		Event jsonEvent `json:"event"`
	}](t, data)
	return eventFrame{in.ID, in.Event.decoded()}
}

func decodeEvent(h wire.FrameHeader, body []byte) (eventFrame, error) {
	e, err := wire.DecodeEvent(body)
	return eventFrame{h.ID, e}, err
}

func writeEvent(f *wire.Frame, _ wire.FrameHeader, e eventFrame) error { return f.Event(e.ID, e.Event) }

func TestEventVectors(t *testing.T) {
	runFrames(t, "frame_event.json", decodeEvent, loadEvent, writeEvent)
}

// Values that a frame cannot represent are clamped.
func TestEventBounds(t *testing.T) {
	const years = 100 * 365 * 24 * 3_600_000
	for given, want := range map[float64]float64{
		-1: 0, math.Inf(-1): 0, 0: 0, 1e-9: 0.001, 0.0004: 0.001, 2.0006: 2.001, math.Inf(1): years, math.MaxFloat64: years,
	} {
		var f wire.Frame
		if err := f.Event(1, &wire.Event{Name: "a", Function: "f", What: "failed", AtMS: given, DurationMS: given, Bytes: -1}); err != nil {
			t.Fatal(err)
		}
		_, body := split(t, frameBytes(&f))
		got, err := wire.DecodeEvent(body)
		if err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(&wire.Event{Name: "a", Function: "f", What: "failed", AtMS: want, DurationMS: want}, got); diff != "" {
			t.Errorf("%v (-want +got):\n%s", given, diff)
		}
	}
}

// An invalid code or unencodable detail loses neither the event nor its error.
func TestEventErrorDetails(t *testing.T) {
	var f wire.Frame
	if err := f.Event(1, &wire.Event{Name: "a", Function: "f", What: "failed", Error: &rpcerr.Error{
		Code: -1, Message: "m\xff", Details: map[string]any{"n": 1, "channel": make(chan int), "panic": panicking{}},
	}}); err != nil {
		t.Fatal(err)
	}
	_, body := split(t, frameBytes(&f))
	got, err := wire.DecodeEvent(body)
	if err != nil {
		t.Fatal(err)
	}
	want := &rpcerr.Error{Code: rpcerr.Failed, Message: "m\uFFFD", Details: map[string]any{"n": int64(1)}}
	if diff := cmp.Diff(want, got.Error); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// frameEvents generates events that round-trip through a frame.
var frameEvents = rapid.Custom(func(t *rapid.T) eventFrame {
	e := &wire.Event{
		Name:       names.Draw(t, "name"),
		Function:   names.Draw(t, "fun"),
		What:       rapid.SampledFrom([]string{wire.EventStarted, wire.EventFinished, wire.EventFailed, "new"}).Draw(t, "what"),
		Node:       rapid.String().Draw(t, "node"),
		AtMS:       microTimeouts.Draw(t, "at"),
		DurationMS: microTimeouts.Draw(t, "duration"),
		Bytes:      rapid.Int64Min(0).Draw(t, "bytes"),
	}
	if rapid.Bool().Draw(t, "failed") {
		e.Error = rpcerr.New(rpcerr.Code(rapid.IntRange(1, 1<<30).Draw(t, "code")), rpcerr.ExecutedMaybe, "%s", rapid.String().Draw(t, "message"))
		if text := rapid.String().Draw(t, "detail"); text != "" {
			e.Error = e.Error.WithDetail(text, text)
		}
	}
	return eventFrame{rapid.Uint64Min(1).Draw(t, "id"), e}
})
