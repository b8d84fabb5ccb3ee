package protocoltest_test

import (
	"context"
	"iter"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/internal/wire"
)

const (
	firstInputWindow = 16 << 10
	inputLimit       = 256 << 10 // the MaxMessageBytes of an inputNode
)

// inputCallFrame returns a CALL whose only argument is an input stream.
func inputCallFrame(t testing.TB, id uint64, fn string) []byte {
	t.Helper()
	cmd := wire.Command{Name: fn, Function: fn, Args: []codec.Value{new(wire.Input).Value()}}
	return written(t, func(f *wire.Frame) error { return f.Request(id, &wire.Request{Commands: []wire.Command{cmd}}) })
}

func inputFrame(t testing.TB, id uint64, item any) []byte {
	t.Helper()
	v, err := codec.Encode(codec.JSON{}, item)
	testkit.Must(t, err)
	return written(t, func(f *wire.Frame) error { return f.InputItem(id, v, 0) })
}

func pullFrame(id, credit uint64) []byte { return frame(wire.KindPull, 0, id, uv(credit)...) }

func endFrame(id, items uint64) []byte { return frame(wire.KindEnd, 0, id, uv(items)...) }

// sendLarge sends a frame in chunks, one per message.
func (p *rawPeer) sendLarge(f []byte) {
	p.t.Helper()
	for _, c := range chunks(9, f) {
		p.send(c)
	}
}

// count reads a PULL or an END of id, and returns its number.
func (p *rawPeer) count(kind wire.FrameKind, id uint64) int64 {
	p.t.Helper()
	got, body := p.receive(kind)
	decode := wire.DecodePull
	if kind == wire.KindEnd {
		decode = wire.DecodeEnd
	}
	n, err := decode(body)
	if err != nil || got != id {
		p.t.Fatalf("want %v of %d, got one of %d: %v", kind, id, got, err)
	}
	return n
}

// An inputNode has the function "read", which ignores errors. It waits for resume before it reads, and
// again after its first item.
type inputNode struct {
	*rawPeer // a client
	network  testkit.Network
	started  chan struct{}
	resume   chan struct{}
	read     chan testkit.Outcome[[]string]
}

// onInputNode runs test in fake time, so that a stall of the machine causes no PULL.
func onInputNode(t *testing.T, test func(t *testing.T, n *inputNode)) {
	synctest.Test(t, func(t *testing.T) { test(t, newInputNode(t, mpreg.Config{MaxMessageBytes: inputLimit})) })
}

func newInputNode(t *testing.T, cfg mpreg.Config) *inputNode {
	n := serveInputNode(t, cfg)
	n.rawPeer = dialFrames(t, "ws://node", websocket.Dialer{NetDialContext: n.network.Dial})
	n.greet(clientHello())
	return n
}

// serveInputNode returns an inputNode without a client.
func serveInputNode(t *testing.T, cfg mpreg.Config, opts ...mpreg.ServerOption) *inputNode {
	n := &inputNode{started: make(chan struct{}, 1), resume: make(chan struct{}, 2), read: make(chan testkit.Outcome[[]string], 1)}
	n.network = testkit.NewNetwork("node")
	s := nodetest.Serve(t, cfg, append(opts, mpreg.WithListener(n.network["node"]))...)
	s.MustRegister("read", func(ctx context.Context, in iter.Seq2[string, error]) int {
		pause := func() {
			select {
			case <-n.resume:
			case <-ctx.Done():
			}
		}
		n.started <- struct{}{}
		pause()
		var read testkit.Outcome[[]string]
		for item, err := range in {
			if read.Err = err; err != nil {
				break
			}
			if read.Value = append(read.Value, item); len(read.Value) == 1 {
				pause()
			}
		}
		n.read <- read
		return len(read.Value)
	})
	return n
}

// call starts the function, which does not read yet.
func (n *inputNode) call(id uint64) {
	n.t.Helper()
	n.send(inputCallFrame(n.t, id, "read"))
	testkit.Within(n.t, "the function starts", n.started)
}

// open starts the function and waits for its first credit.
func (n *inputNode) open(id uint64) {
	n.t.Helper()
	n.call(id)
	n.resume <- struct{}{}
	if credit := n.count(wire.KindPull, id); credit != firstInputWindow {
		n.t.Fatalf("the first credit is %d", credit)
	}
}

// finish lets the function read on. It returns what that read, and the response, which may follow more
// credit.
func (n *inputNode) finish(id uint64) (testkit.Outcome[[]string], *wire.Response) {
	n.t.Helper()
	n.resume <- struct{}{}
	read := testkit.Within(n.t, "the function returns", n.read)
	for {
		h, body, err := n.next()
		if err != nil || h.ID != id {
			n.t.Fatalf("want a frame of %d, got %+v %q, %v", id, h, body, err)
		}
		if h.Kind != wire.KindPull {
			r, err := wire.DecodeFrameResponse(h, body, nil)
			testkit.Must(n.t, err)
			return read, r
		}
	}
}

// wantFailure checks that the function got an error after the given number of items, and that the call
// failed although the function ignored that.
func (n *inputNode) wantFailure(id uint64, items int, code mpreg.Code, says string) {
	n.t.Helper()
	read, r := n.finish(id)
	if read.Err == nil || len(read.Value) != items {
		n.t.Errorf("the function read %d items and then %v, want an error after %d", len(read.Value), read.Err, items)
	}
	if e := r.Error; e == nil || e.Code != rpcerr.Code(code) || e.WireDetails()["executed"] != "yes" || !strings.Contains(e.Message, says) {
		n.t.Errorf("got %v, want %v, executed, with %q", e, code, says)
	}
	n.alive()
}

func TestInputReceived(t *testing.T) {
	onInputNode(t, func(t *testing.T, n *inputNode) {
		large := strings.Repeat("x", 150_000) // above the window, and chunked
		n.open(1)
		n.send(inputFrame(t, 1, "a"))
		n.sendLarge(inputFrame(t, 1, large))
		n.send(endFrame(1, 2), inputFrame(t, 1, "late"), endFrame(1, 3))
		if read, r := n.finish(1); r.Error != nil || read.Err != nil || !slices.Equal(read.Value, []string{"a", large}) {
			t.Errorf("the function read %.20q, %v; the caller got %v", read.Value, read.Err, r.Error)
		}
	})
}

func TestWaitingFunctionIsAnnounced(t *testing.T) {
	onInputNode(t, func(t *testing.T, n *inputNode) {
		n.open(1)
		if credit := n.count(wire.KindPull, 1); credit != 0 {
			t.Fatalf("got a credit of %d while the function waits", credit)
		}
		n.send(inputFrame(t, 1, "a"))
		if credit := n.count(wire.KindPull, 1); credit == 0 {
			t.Fatal("got no credit after the function took an item")
		}
		n.send(endFrame(1, 1))
		if read, r := n.finish(1); read.Err != nil || r.Error != nil {
			t.Errorf("the function got %v and the caller %v", read.Err, r.Error)
		}
	})
}

// TestBadInput sends one good item and then frames that a correct caller never sends.
func TestBadInput(t *testing.T) {
	large := chunks(9, inputFrame(t, 1, strings.Repeat("x", 150_000)))
	for _, row := range []struct {
		name   string
		frames [][]byte
		items  int
		code   mpreg.Code
		says   string
	}{
		{"too few items", nil, 1, mpreg.InvalidRequest, "reported 2 items, received 1"},
		{"too many items", [][]byte{inputFrame(t, 1, "b"), inputFrame(t, 1, "c")}, 3, mpreg.InvalidRequest, "reported 2 items, received 3"},
		{"truncated item", [][]byte{frame(wire.KindInput, 0, 1, 1, 9, '1')}, 1, mpreg.InvalidRequest, "INPUT frame"},
		{"truncated END", [][]byte{frame(wire.KindEnd, 0, 1)}, 1, mpreg.InvalidRequest, "END frame"},
		{"invalid JSON", [][]byte{frame(wire.KindInput, 0, 1, 1, 1, '"')}, 1, mpreg.InvalidArgument, "invalid item 1"},
		{"unknown codec", [][]byte{frame(wire.KindInput, 0, 1, 3, 1, 'z', 1, 0)}, 1, mpreg.InvalidArgument, `unknown codec "z"`},
		{"oversized item", chunks(9, inputFrame(t, 1, strings.Repeat("x", inputLimit))), 1, mpreg.ResourceExhausted, "262144"},
		{"oversized END", chunks(9, frame(wire.KindEnd, 0, 1, make([]byte, inputLimit)...)), 1, mpreg.ResourceExhausted, "262144"},
		{"large item without chunks", [][]byte{inputFrame(t, 1, strings.Repeat("x", 70_000))}, 1, mpreg.InvalidRequest, "chunk"},
		{"missing chunk", [][]byte{large[0], large[2]}, 1, mpreg.InvalidRequest, "declared bytes"},
		{"restarted lane", append(large[:1:1], large...), 1, mpreg.InvalidRequest, "partial frame dropped"},
		{"aborted item", [][]byte{large[0], chunk(wire.FlagAbort, 9, 0, nil)}, 1, mpreg.InvalidRequest, "reported 2 items, received 1"},
		{"END before the last chunk", large[:2], 1, mpreg.InvalidRequest, "reported 2 items, received 1"},
	} {
		t.Run(row.name, func(t *testing.T) {
			onInputNode(t, func(t *testing.T, n *inputNode) {
				n.open(1)
				n.send(inputFrame(t, 1, "a"))
				for _, f := range row.frames {
					n.send(f)
				}
				n.send(endFrame(1, 2))
				n.wantFailure(1, row.items, row.code, row.says)
			})
		})
	}
}

func TestInputWindowOverrun(t *testing.T) {
	const fit = firstInputWindow / 1024
	onInputNode(t, func(t *testing.T, n *inputNode) {
		n.open(1)
		item := inputFrame(t, 1, strings.Repeat("x", 1024-64-2)) // costs 1 KiB with its overhead and quotes
		n.send(append(slices.Repeat([][]byte{item}, fit+1), endFrame(1, fit+1))...)
		n.alive() // the node has handled all of them, while the function read at most one
		n.wantFailure(1, fit, mpreg.InvalidRequest, "flow control window")
	})
}

// TestLargeInputIsMetered checks that a caller cannot get around the memory limit with large items, of
// which a window admits one at any size.
func TestLargeInputIsMetered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newInputNode(t, mpreg.Config{MaxInFlightBytes: 128 << 10})
		n.open(1)
		n.sendLarge(inputFrame(t, 1, strings.Repeat("x", 150_000)))
		n.send(endFrame(1, 1))
		n.wantFailure(1, 0, mpreg.ResourceExhausted, "retry later")
	})
}

func TestInputBeforePull(t *testing.T) {
	onInputNode(t, func(t *testing.T, n *inputNode) {
		n.call(1)
		n.send(inputFrame(t, 1, "a"), endFrame(1, 1))
		n.alive() // which also shows that the node sends no PULL until the function reads
		n.wantFailure(1, 0, mpreg.InvalidRequest, "flow control window")
	})
}

// TestStrayInputFrames checks that the frames of a finished or unknown call get no response. They cross
// the response whenever a function returns early.
func TestStrayInputFrames(t *testing.T) {
	onInputNode(t, func(t *testing.T, n *inputNode) {
		n.open(1)
		n.send(endFrame(1, 0))
		if read, r := n.finish(1); read.Err != nil || r.Error != nil {
			t.Fatalf("an empty stream: %v, %v", read.Err, r.Error)
		}
		for _, id := range []uint64{1, 2, 0} {
			n.send(inputFrame(t, id, "a"), endFrame(id, 1), pullFrame(id, 1), frame(wire.KindInput, 0, id), frame(wire.KindPull, 0, id))
			for _, size := range []int{150_000, inputLimit} {
				n.sendLarge(inputFrame(t, id, strings.Repeat("x", size)))
			}
			n.alive()
		}
	})
}
