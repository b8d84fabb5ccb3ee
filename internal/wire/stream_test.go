package wire_test

import (
	"math"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// checkEncoding compares messages that only nodes send with the vectors in file.
func checkEncoding[T any](t *testing.T, file, role string, write func([]byte, T) ([]byte, string, error)) {
	eachVector(t, file, func(t *testing.T, v vector) {
		got, u, err := write([]byte("kept"), load[T](t, v.Decoded))
		message, kept := strings.CutPrefix(string(got), "kept")
		if err != nil || !kept {
			t.Fatalf("%v: %s", err, got)
		}
		checkMessage(t, string(v.Message), message)
		if h := wire.Sniff([]byte(v.Message)); h.Role != role || h.U != u {
			t.Errorf("sniffed %+v", h)
		}
	})
}

func TestAppendItemVectors(t *testing.T) {
	type item struct {
		U           string      `json:"u"`
		Name        string      `json:"name"`
		N           int64       `json:"n"`
		Item        vectorValue `json:"item"`
		WindowBytes int64       `json:"window_bytes"`
	}
	checkEncoding(t, "item.json", "rpc-item", func(dst []byte, in item) ([]byte, string, error) {
		s := wire.ItemStream{U: in.U, Command: in.Name, WindowBytes: in.WindowBytes}
		out, err := s.Append(dst, in.N, in.Item.Value)
		return out, in.U, err
	})
}

func TestAppendEventVectors(t *testing.T) {
	type event struct {
		U     string    `json:"u"`
		Event jsonEvent `json:"event"`
	}
	checkEncoding(t, "event.json", "rpc-event", func(dst []byte, in event) ([]byte, string, error) {
		out, err := wire.AppendEvent(dst, in.U, in.Event.decoded())
		return out, in.U, err
	})
}

// An item is rejected if and only if its message would exceed the limit.
func TestAppendItemLimit(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		u, name, item := names.Draw(t, "u"), names.Draw(t, "name"), values.Draw(t, "item")
		s := wire.ItemStream{U: u, Command: name, WindowBytes: 1 << 20}
		n := rapid.Int64Range(0, 1).Draw(t, "n")
		whole, err := s.Append(nil, n, item)
		if err != nil {
			t.Fatal(err)
		}
		size := int64(len(whole))
		s.MaxBytes = size
		if got, err := s.Append([]byte("kept"), n, item); err != nil || string(got) != "kept"+string(whole) {
			t.Fatalf("%v\n got %s\nwant %s", err, got, whole)
		}
		s.MaxBytes = size - 1
		_, err = s.Append([]byte("kept"), n, item)
		e, ok := err.(*rpcerr.Error)
		if !ok || e.Code != rpcerr.ResourceExhausted {
			t.Fatalf("got %v, want resource_exhausted", err)
		}
		if diff := cmp.Diff(map[string]any{"bad_result": true, "limit": "message_bytes", "max": size - 1}, e.Details); diff != "" {
			t.Fatalf("(-want +got):\n%s", diff)
		}
	})
}

// An item in another codec is converted to JSON. If that fails, the error names the command.
func TestAppendItemCodecs(t *testing.T) {
	s := wire.ItemStream{U: "1", Command: "c"}
	got, err := s.Append(nil, 0, codec.Raw(codec.CBOR{}, []byte{0x82, 0x01, 0xf9, 0x3c, 0x00}))
	if want := `{"role":"rpc-item","u":"1","name":"c","n":0,"item":[1,1.0]}`; err != nil || string(got) != want {
		t.Errorf("%v\n got %s\nwant %s", err, got, want)
	}
	nan, err := codec.Encode(codec.CBOR{}, math.NaN())
	if err != nil {
		t.Fatal(err)
	}
	for says, v := range map[string]codec.Value{"cannot encode stream item as JSON": nan, "held by another node": someLease.Value()} {
		_, err := s.Append(nil, 0, v)
		if e := wireError(t, err); e.Code != rpcerr.Internal || !strings.Contains(e.Message, says) || e.Command != "c" {
			t.Errorf("got %v, %v; want internal, the text %v and Command %q", e, e.Details, says, "c")
		}
	}
}

// Non-finite times are rejected.
func TestAppendEventNumbers(t *testing.T) {
	for _, n := range []float64{math.NaN(), math.Inf(1), math.Inf(-1)} {
		for _, event := range []*wire.Event{{Name: "c", AtMS: n}, {Name: "c", What: wire.EventFailed, DurationMS: n}} {
			_, err := wire.AppendEvent(nil, "1", event)
			if e := wireError(t, err); e.Code != rpcerr.Internal || e.Command != "c" {
				t.Errorf("%v: got %v, %v; want internal and Command %q", n, e, e.Details, "c")
			}
		}
	}
}

func TestAckVectors(t *testing.T) {
	type ack struct {
		U     string `json:"u"`
		N     int    `json:"n"`
		Bytes int64  `json:"bytes"`
	}
	run(t, "ack.json", wire.DecodeAck,
		func(t *testing.T, data []byte) *wire.Ack { return (*wire.Ack)(new(load[ack](t, data))) },
		func(a *wire.Ack) ([]byte, error) { return wire.AppendAck(nil, *a), nil })
}
