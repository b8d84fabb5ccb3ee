package wire_test

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg/internal/wire"
)

// seedFrames starts a fuzz target with the vectors of a file.
func seedFrames(f *testing.F, file string) {
	f.Helper()
	for _, v := range vectors[frameVector](f, file) {
		f.Add([]byte(v.Frame))
	}
}

// fuzzFrames checks that any input either round-trips or is rejected with a sendable error.
func fuzzFrames[T any](f *testing.F, file string, read func(wire.FrameHeader, []byte) (T, error),
	write func(*wire.Frame, wire.FrameHeader, T) error,
) {
	seedFrames(f, file)
	f.Fuzz(func(t *testing.T, data []byte) {
		h, body, err := wire.DecodeFrameHeader(data)
		if err != nil {
			checkRejection(t, err)
			return
		}
		first, err := read(h, body)
		if err != nil {
			checkRejection(t, err)
			return
		}
		var frame wire.Frame
		if err := write(&frame, h, first); err != nil {
			t.Fatalf("%+v: %v", first, err)
		}
		written := frameBytes(&frame)
		again, body, err := wire.DecodeFrameHeader(written)
		if err != nil || again.ID != h.ID && again.ID != 0 {
			t.Fatalf("%x: %+v, %v", written, again, err)
		}
		second, err := read(again, body)
		if err != nil {
			t.Fatalf("%x: %v", written, err)
		}
		if diff := cmp.Diff(first, second, equal); diff != "" {
			t.Fatalf("(-first +second):\n%s", diff)
		}
		if err := write(&frame, h, second); err != nil || !bytes.Equal(frameBytes(&frame), written) {
			t.Fatalf("%v\nfirst  %x\nsecond %x", err, written, frameBytes(&frame))
		}
	})
}

func FuzzFrameRequest(f *testing.F) {
	fuzzFrames(f, "frame_request.json",
		func(h wire.FrameHeader, body []byte) (*wire.Request, error) {
			r, err := wire.DecodeFrameRequest(h, body, lookupCodec)
			if err == nil && r.IsCall() {
				r.Refs = wire.RefsExplicit // a REQUEST may have used names mode
			}
			return r, err
		},
		func(f *wire.Frame, h wire.FrameHeader, r *wire.Request) error { return f.Request(h.ID, r) })
}

// FuzzCachedRequest checks that the shortcuts for a connection's later requests do not change the result.
func FuzzCachedRequest(f *testing.F) {
	encode := func(r *wire.Request) []byte {
		var frame wire.Frame
		r.Commands = []wire.Command{{Name: "f", Function: "f"}}
		if err := frame.Request(1, r); err != nil {
			f.Fatal(err)
		}
		return bytes.Join(frame.Parts(nil), nil)
	}
	ada := wire.NewCaller("ada", nil)
	earlier := encode(&wire.Request{Accept: "cbor", Caller: ada})
	for _, r := range []*wire.Request{
		{Accept: "cbor"}, {Accept: "other"}, {Caller: wire.NewCaller("bob", nil)}, {Accept: "cbor", Events: true},
		{Accept: "cbor", Caller: ada, U: "seven", CallerKey: 1 << 31},
	} {
		f.Add(encode(r))
	}
	f.Fuzz(func(t *testing.T, frame []byte) {
		decode := func(frame []byte, cache *wire.DecodeCache) string {
			head, body, _ := wire.DecodeFrameHeader(frame)
			r, err := new(wire.RequestBuffer).Decode(head, body, lookupCodec, cache)
			if err != nil {
				return err.Error()
			}
			return fmt.Sprint(r.Accept, r.Caller, r.U, r.CallerKey, r.Events, r.Headers, len(r.Commands))
		}
		var cache wire.DecodeCache
		decode(earlier, &cache)
		if got, want := decode(frame, &cache), decode(frame, new(wire.DecodeCache)); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	})
}

func FuzzFrameResponse(f *testing.F) {
	fuzzFrames(f, "frame_response.json",
		func(h wire.FrameHeader, body []byte) (*wire.Response, error) {
			return wire.DecodeFrameResponse(h, body, lookupCodec)
		},
		func(f *wire.Frame, h wire.FrameHeader, r *wire.Response) error { return f.Response(h.ID, r, 0) })
}

func FuzzHello(f *testing.F) {
	fuzzFrames(f, "frame_hello.json",
		func(_ wire.FrameHeader, body []byte) (*wire.Hello, error) { return wire.DecodeHello(body) },
		func(f *wire.Frame, _ wire.FrameHeader, h *wire.Hello) error { return f.Hello(h) })
}

func FuzzGoaway(f *testing.F) {
	fuzzFrames(f, "frame_goaway.json",
		func(_ wire.FrameHeader, body []byte) (*wire.Goaway, error) { return wire.DecodeGoaway(body) },
		func(f *wire.Frame, _ wire.FrameHeader, g *wire.Goaway) error { f.Goaway(g); return nil })
}

func FuzzOthers(f *testing.F) {
	fuzzFrames(f, "frame_others.json",
		func(_ wire.FrameHeader, body []byte) ([]string, error) { return wire.DecodeOthers(body) },
		func(f *wire.Frame, _ wire.FrameHeader, urls []string) error { f.Others(urls); return nil })
}

func FuzzMove(f *testing.F) {
	fuzzFrames(f, "frame_move.json",
		func(_ wire.FrameHeader, body []byte) (*wire.Move, error) { return wire.DecodeMove(body) },
		func(f *wire.Frame, _ wire.FrameHeader, m *wire.Move) error { f.Move(m); return nil })
}

func FuzzFailed(f *testing.F) {
	fuzzFrames(f, "frame_failed.json",
		func(_ wire.FrameHeader, body []byte) (*wire.Failed, error) { return wire.DecodeFailed(body) },
		func(f *wire.Frame, _ wire.FrameHeader, call *wire.Failed) error { f.Failed(call); return nil })
}

// FuzzStreamFrames covers the frames of streams in both directions. They are too simple for a target each.
func FuzzStreamFrames(f *testing.F) {
	seedFrames(f, "frame_item.json")
	seedFrames(f, "frame_credit.json")
	fuzzFrames(f, "frame_input.json",
		func(h wire.FrameHeader, body []byte) (any, error) {
			switch h.Kind {
			case wire.KindItem:
				return decodeItem(h, body)
			case wire.KindCredit:
				return decodeCredit(h, body)
			}
			return decodeInputFrame(h, body)
		},
		func(f *wire.Frame, h wire.FrameHeader, decoded any) error {
			switch decoded := decoded.(type) {
			case sentItem:
				return writeItem(f, h, decoded)
			case credit:
				return writeCredit(f, h, decoded)
			}
			return writeInputFrame(f, h, decoded.(inputFrame))
		})
}

func FuzzRenew(f *testing.F)   { fuzzFrames(f, "frame_renew.json", decodeRenew, writeRenew) }
func FuzzRelease(f *testing.F) { fuzzFrames(f, "frame_release.json", decodeRelease, writeRelease) }
func FuzzEvent(f *testing.F)   { fuzzFrames(f, "frame_event.json", decodeEvent, writeEvent) }

func FuzzFrameHeader(f *testing.F) {
	seedFrames(f, "frame_head.json")
	seedFrames(f, "frame_request.json")
	seedFrames(f, "frame_event.json")
	f.Fuzz(func(t *testing.T, data []byte) {
		h, body, err := wire.DecodeFrameHeader(data)
		if err != nil {
			checkRejection(t, err)
			return
		}
		if !bytes.HasSuffix(data, body) {
			t.Fatalf("the body of %x is %x", data, body)
		}
		again, rest, err := wire.DecodeFrameHeader(append(wire.AppendFrameHeader(nil, h), body...))
		if err != nil || again != h || !bytes.Equal(rest, body) {
			t.Fatalf("%+v, then %+v, %v", h, again, err)
		}
	})
}
