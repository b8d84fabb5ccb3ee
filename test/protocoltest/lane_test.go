package protocoltest_test

import (
	"strings"
	"sync"
	"testing"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/internal/wire"
)

// lengthNode runs a node with a function that returns the length of a text.
func lengthNode(t testing.TB, cfg mpreg.Config) (*mpreg.Server, *testkit.Journal) {
	t.Helper()
	log := new(testkit.Journal)
	s := nodetest.Serve(t, cfg, mpreg.WithLogger(log.Logger()))
	testkit.Must(t, s.Register("length", func(text string) int { return len(text) }))
	return s, log
}

// TestLanes: several frames come in chunks at once, with other frames between
// them.
func TestLanes(t *testing.T) {
	s, log := lengthNode(t, mpreg.Config{})
	p := clientAt(t, s)
	a := chunks(1, callFrame(t, 11, "length", strings.Repeat("a", 150_000)))
	b := chunks(2, callFrame(t, 12, "length", strings.Repeat("b", 170_000)))
	if len(a) != 3 || len(b) != 3 {
		t.Fatalf("%d and %d chunks", len(a), len(b))
	}
	for i := range a {
		p.send(a[i])
		if i < len(a)-1 {
			p.alive()
			p.send(b[i])
		}
	}
	if got := p.result(11).Results[0].Value.String(); got != "150000" {
		t.Errorf("got %s, want %q", got, "150000")
	}
	p.send(b[2])
	if got := p.result(12).Results[0].Value.String(); got != "170000" {
		t.Errorf("got %s, want %q", got, "170000")
	}
	p.alive()
	log.Brief(t, 0)
}

// TestBadLanes: a lane that makes no sense is dropped, and its further chunks
// are skipped. Then its number can be used again.
func TestBadLanes(t *testing.T) {
	s, log := lengthNode(t, mpreg.Config{})
	whole := chunks(1, callFrame(t, 11, "length", strings.Repeat("a", 100_000)))
	for _, row := range []struct {
		name   string
		frames [][]byte
		says   []string // empty if it is not answered
	}{
		{"more bytes than announced", [][]byte{chunk(wire.FlagFirst, 1, 10, []byte("12345678901"))}, []string{"lane 1", "11", "10"}},
		{"an end too early", [][]byte{chunk(wire.FlagFirst|wire.FlagLast, 1, 10, []byte("123"))}, []string{"lane 1", "3", "10"}},
		{"first without a size", [][]byte{frame(wire.KindChunk, wire.FlagFirst, 1)}, []string{"lane 1"}},
		{"the size of nothing", [][]byte{chunk(wire.FlagFirst, 1, 0, nil)}, []string{"lane 1"}},
		{"a lane that is no number", [][]byte{{byte(wire.KindChunk), 0, 0x80}}, []string{"lane"}},
		{"a second first", [][]byte{chunk(wire.FlagFirst, 1, 100, []byte("123")), chunk(wire.FlagFirst, 1, 100, []byte("123")), frame(wire.KindChunk, wire.FlagAbort, 1)}, []string{"lane 1", "partial frame dropped"}},
		{"an abort", [][]byte{whole[0], frame(wire.KindChunk, wire.FlagAbort, 1), whole[1]}, nil},
	} {
		t.Run(row.name, func(t *testing.T) {
			p := clientAt(t, s)
			for range 2 {
				for _, f := range row.frames {
					p.send(f)
				}
				if len(row.says) > 0 {
					p.rejected(0, mpreg.InvalidRequest, row.says...)
				}
				p.send(chunk(wire.FlagLast, 1, 0, []byte("what is left")))
				p.alive()
			}
			for _, f := range whole {
				p.send(f)
			}
			if got := p.result(11).Results[0].Value.String(); got != "100000" {
				t.Errorf("got %s, want %q", got, "100000")
			}
			log.Brief(t, 1)
		})
	}
}

// TestBadChunksFailTheirCall: if a call or its answer was sent in the wrong pieces, that call ends. Its
// caller would wait for ever if the error named no call.
func TestBadChunksFailTheirCall(t *testing.T) {
	const most = 200_000
	s, _ := lengthNode(t, mpreg.Config{MaxMessageBytes: most})
	p := clientAt(t, s)
	call := callFrame(t, 11, "length", strings.Repeat("a", 100_000))
	for _, row := range []struct {
		name   string
		frames [][]byte
		says   []string
	}{
		{"one piece", [][]byte{call}, []string{"unchunked frame of 100023 bytes", "must be chunked"}},
		{"one piece above the limit", [][]byte{callFrame(t, 11, "length", strings.Repeat("a", most))}, []string{"unchunked frame of 200023 bytes"}},
		{"an end too early", [][]byte{chunk(wire.FlagFirst, 1, 100_018, call[:50_000]), chunk(wire.FlagLast, 1, 0, call[:9])}, []string{"after 50009 of 100018 declared bytes"}},
		{"a large chunk", [][]byte{chunk(wire.FlagFirst, 1, 100_018, call[:70_000])}, []string{"chunk of 70000 bytes exceeds"}},
		{"a lane that begins anew", [][]byte{chunk(wire.FlagFirst, 1, 100_018, call[:9]), chunk(wire.FlagFirst, 1, 100_018, call[:9])}, []string{"new frame started before the last one ended"}},
	} {
		t.Run(row.name, func(t *testing.T) {
			for _, f := range row.frames {
				p.send(f)
			}
			if e := p.rejected(11, mpreg.InvalidRequest, row.says...); e.WireDetails()["executed"] != "no" {
				t.Errorf("details: %v", e.Details)
			}
			p.alive()
		})
	}
	t.Run("an answer", func(t *testing.T) {
		c, p := clientOf(t, nodeHello("A", 1))
		result := testkit.Later(func() (string, error) { return mpreg.Call[string](t.Context(), c, "f") })
		id, _ := p.request(wire.KindCall)
		p.send(resultFrame(t, id, strings.Repeat("x", 70_000)))
		e := nodetest.AsError(t, testkit.Within(t, "the answer", result).Err)
		if e.Code != mpreg.Internal || e.Executed != mpreg.ExecutedMaybe || !strings.Contains(e.Message, "must be chunked") {
			t.Errorf("got %v, want internal, executed maybe and the text %q", e, "must be chunked")
		}
	})
}

// TestLaneOverLimit: a frame that is too large is refused under its id, while
// its other chunks are discarded. If it is far beyond the limit, the link is
// closed.
func TestLaneOverLimit(t *testing.T) {
	const most = 256 << 10
	s, log := lengthNode(t, mpreg.Config{MaxMessageBytes: most})
	t.Run("discarded", func(t *testing.T) {
		p := dialFrames(t, s.URL(), websocket.Dialer{})
		if h := p.greet(clientHello()); h.Limits.MessageBytes != most {
			t.Errorf("the node says that it takes %d bytes", h.Limits.MessageBytes)
		}
		for range 3 {
			for _, f := range chunks(1, callFrame(t, 77, "length", strings.Repeat("a", 2*most))) {
				p.send(f)
			}
			e := p.rejected(77, mpreg.ResourceExhausted)
			if e.Details["limit"] != "message_bytes" || e.WireDetails()["executed"] != "no" {
				t.Errorf("details: %v", e.Details)
			}
			p.alive()
		}
		log.Brief(t, 1)
	})
	t.Run("before it has arrived", func(t *testing.T) {
		p := clientAt(t, s)
		p.send(chunks(1, callFrame(t, 77, "length", strings.Repeat("a", 2*most)))[0])
		p.rejected(77, mpreg.ResourceExhausted)
		p.send(frame(wire.KindChunk, wire.FlagAbort, 1))
		p.alive()
		log.Brief(t, 1)
	})
	t.Run("closed", func(t *testing.T) {
		p := clientAt(t, s)
		for _, f := range chunks(1, callFrame(t, 77, "length", strings.Repeat("a", 4*most+70_000))) {
			p.send(f)
		}
		p.rejected(77, mpreg.ResourceExhausted)
		p.closed(websocket.CloseMessageTooBig)
		q := clientAt(t, s)
		q.alive()
		log.Brief(t, 1)
	})
	t.Run("small frames above a small limit", func(t *testing.T) {
		s, log := lengthNode(t, mpreg.Config{MaxMessageBytes: 1000})
		p := clientAt(t, s)
		for range 3 {
			p.send(callFrame(t, 77, "length", strings.Repeat("a", 1000)))
			p.rejected(77, mpreg.ResourceExhausted)
			p.alive()
		}
		log.Brief(t, 1)
	})
}

// TestTooManyLanes: the number of frames that a peer can leave unfinished is
// limited.
func TestTooManyLanes(t *testing.T) {
	s, log := lengthNode(t, mpreg.Config{})
	p := clientAt(t, s)
	head := callFrame(t, 77, "length", strings.Repeat("a", 100))
	const most = 64
	for lane := range uint64(most) {
		p.send(chunk(wire.FlagFirst, lane, 1<<20, head))
	}
	for lane := range uint64(3) {
		p.send(chunk(wire.FlagFirst, most+lane, 1<<20, head))
		p.rejected(77, mpreg.ResourceExhausted)
		p.alive()
	}
	p.send(frame(wire.KindChunk, wire.FlagAbort, 0))
	for _, f := range chunks(9999, callFrame(t, 78, "length", strings.Repeat("a", 100_000))) {
		p.send(f)
	}
	if got := p.result(78).Results[0].Value.String(); got != "100000" {
		t.Errorf("got %s, want %q", got, "100000")
	}
	log.Brief(t, 1)
}

// TestResponseOverLimit: if an answer is too large for the caller, the call
// fails, whether the node knows the caller's limit or not.
func TestResponseOverLimit(t *testing.T) {
	const most = 100_000
	t.Run("the node knows", func(t *testing.T) {
		s := nodetest.Serve(t, mpreg.Config{})
		p := dialFrames(t, s.URL(), websocket.Dialer{})
		h := clientHello()
		h.Limits.MessageBytes = 1000
		p.greet(h)
		p.send(callFrame(t, 7, "echo", strings.Repeat("x", 2000)))
		e := p.rejected(7, mpreg.ResourceExhausted)
		if e.WireDetails()["executed"] != "yes" {
			t.Errorf("details: %v", e.Details)
		}
		p.alive()
	})
	t.Run("it does not", func(t *testing.T) {
		var log testkit.Journal
		c, p := clientOf(t, nodeHello("A", 1), mpreg.WithMaxMessageBytes(most), mpreg.WithLogger(log.Logger()))
		for range 2 {
			big := testkit.Later(func() (string, error) { return mpreg.Call[string](t.Context(), c, "big") })
			id, _ := p.request(wire.KindCall)
			for _, f := range chunks(1, resultFrame(t, id, strings.Repeat("x", 2*most))) {
				p.send(f)
			}
			got := testkit.Within(t, "the answer", big)
			if e := nodetest.AsError(t, got.Err); e.Code != mpreg.ResourceExhausted || e.Executed != mpreg.ExecutedYes || e.Details["limit"] != "message_bytes" {
				t.Errorf("got %#v, want resource_exhausted, executed yes and limit %q", got.Err, "message_bytes")
			}
		}
		small := testkit.Later(func() (int, error) { return mpreg.Call[int](t.Context(), c, "small") })
		id, _ := p.request(wire.KindCall)
		p.send(resultFrame(t, id, 7))
		if got := testkit.Within(t, "the answer", small); got.Err != nil || got.Value != 7 {
			t.Errorf("got %+v, want 7", got)
		}
		log.Brief(t, 1)
	})
	t.Run("a question", func(t *testing.T) {
		h := nodeHello("A", 1)
		h.Limits.MessageBytes = 1000
		c, _ := clientOf(t, h)
		_, err := c.Call(t.Context(), "f", strings.Repeat("x", 1000))
		if e := nodetest.AsError(t, err); e.Code != mpreg.ResourceExhausted || e.Executed != mpreg.ExecutedNo || e.Details["max"] != int64(1000) {
			t.Errorf("got %#v", err)
		}
	})
}

// TestLargeCallsAtOnce: if a client sends several frames near the limit at
// once, only as many take turns as the other end has room for.
func TestLargeCallsAtOnce(t *testing.T) {
	far := nodetest.Serve(t, mpreg.Config{Name: "far", MaxMessageBytes: 1 << 20})
	testkit.Must(t, far.Register("length", func(s string) int { return len(s) }))
	c := nodetest.Connect(t, far.URL())
	text := strings.Repeat("x", 700<<10)
	var wg sync.WaitGroup
	for range 16 {
		wg.Go(func() {
			for range 4 {
				if _, err := mpreg.Call[int](t.Context(), c, "length", text); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	wg.Wait()
}

// TestLargeResponsesAtOnce is the same for answers. A lost answer would be worse
// than a refused call, because its function has run.
func TestLargeResponsesAtOnce(t *testing.T) {
	far := nodetest.Serve(t, mpreg.Config{Name: "far"})
	text := strings.Repeat("x", 700<<10)
	testkit.Must(t, far.Register("text", func() string { return text }))
	c := nodetest.Connect(t, far.URL(), mpreg.WithMaxMessageBytes(1<<20))
	var wg sync.WaitGroup
	for range 16 {
		wg.Go(func() {
			for range 4 {
				if _, err := c.Call(t.Context(), "text"); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	wg.Wait()
}
