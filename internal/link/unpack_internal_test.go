package link

import (
	"bytes"
	"encoding/binary"
	"io"
	"math"
	"strings"
	"sync/atomic"
	"testing"
	"testing/iotest"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg/internal/wire"
)

// event is a call of a Handler.
type event struct {
	What string // a Kind, "oversized KIND", "malformed" or "overrun"
	Data string
	Size int64 // of "malformed": how much of the frame the Handler was given
}

// journal is a Handler that notes its calls.
type journal struct{ events []event }

func (r *journal) Message(kind Kind, data []byte) {
	r.events = append(r.events, event{kind.String(), string(data), int64(len(data))})
}

func (r *journal) Oversized(kind Kind, head []byte, size int64) {
	r.events = append(r.events, event{"oversized " + kind.String(), string(head), size})
}

func (r *journal) Malformed(frame []byte, err error) {
	r.events = append(r.events, event{"malformed", err.Error(), int64(len(frame))})
}

// testUnpacker is an unpacker under test, with a journal of what it hands over.
type testUnpacker struct {
	*unpacker
	*journal
	discarding atomic.Bool
	buf        readBuffer
}

func newTestUnpacker(limit int64) *testUnpacker {
	u := &testUnpacker{journal: &journal{}}
	u.unpacker = newUnpacker(u.journal, limit, &u.discarding, func(size int64) {
		u.events = append(u.events, event{"overrun", "", size})
		u.discarding.Store(true)
	}, new(inlineRunner), func(f func()) { f() })
	return u
}

// read handles a message as a link does.
func (u *testUnpacker) read(r io.Reader) {
	data, err := u.buf.fill(r)
	if err == nil {
		m, _ := readLarge(data, r, unlimited, unmetered{})
		data = m.data
	}
	u.unpacker.Message(Binary, data)
}

// readers are different ways to read the same bytes of a message.
var readers = map[string]func(u *testUnpacker, message []byte){
	"at once":     func(u *testUnpacker, m []byte) { u.read(bytes.NewReader(m)) },
	"with EOF":    func(u *testUnpacker, m []byte) { u.read(iotest.DataErrReader(bytes.NewReader(m))) },
	"halves":      func(u *testUnpacker, m []byte) { u.read(iotest.HalfReader(bytes.NewReader(m))) },
	"byte a time": func(u *testUnpacker, m []byte) { u.read(iotest.OneByteReader(bytes.NewReader(m))) },
	"unstreamed":  func(u *testUnpacker, m []byte) { u.unpacker.Message(Binary, m) },
}

// packed makes a websocket message of frames.
func packed(frames ...string) []byte {
	var m []byte
	for _, f := range frames {
		m = append(binary.AppendUvarint(m, uint64(len(f))), f...)
	}
	return m
}

func chunkOf(lane uint64, flags uint8, body string) string {
	return string(wire.AppendFrameHeader(nil, wire.FrameHeader{Kind: wire.KindChunk, Flags: flags, ID: lane})) + body
}

func firstChunk(lane uint64, flags uint8, total uint64, body string) string {
	return chunkOf(lane, flags|wire.FlagFirst, string(binary.AppendUvarint(nil, total))+body)
}

const (
	last  = wire.FlagLast
	abort = wire.FlagAbort
)

func TestUnpack(t *testing.T) {
	const limit = 100_000
	fill := func(n int) string { return "\x04" + strings.Repeat("x", n-1) }
	got := func(frames ...string) (all []event) {
		for _, f := range frames {
			kind := Frame
			if len(f) > 10 {
				kind = LargeFrame
			}
			all = append(all, event{kind.String(), f, int64(len(f))})
		}
		return all
	}
	bad := func(cause string) event { return event{What: "malformed", Data: cause} }
	cut := func(begun int64, cause string) event { return event{What: "malformed", Data: cause, Size: begun} }
	large := fill(20)
	huge := fill(64 << 10)
	tests := map[string]struct {
		messages [][]byte
		want     []event
	}{
		"one":   {[][]byte{packed("abc")}, got("abc")},
		"three": {[][]byte{packed("abc", "defg", "hij")}, got("abc", "defg", "hij")},
		"nothing": {
			[][]byte{{}},
			[]event{bad("empty websocket message")},
		},
		"short ones among others, told once": {
			[][]byte{packed("abc", "", "de", "fgh")},
			append(got("abc", "fgh"), bad("frame of 0 bytes is too short (minimum 3)")),
		},
		"lying length": {
			[][]byte{packed("abc", "def")[:7]},
			append(got("abc"), bad("frame length 3 exceeds the 2 bytes remaining in the message")),
		},
		"length of 2^31": {
			[][]byte{append(packed("abc"), 0x80, 0x80, 0x80, 0x80, 0x08, 'x')},
			append(got("abc"), bad("frame length 2147483648 exceeds the 1 bytes remaining in the message")),
		},
		"length of 2^64-1": {
			[][]byte{append(bytes.Repeat([]byte{0xff}, 9), 0x01)},
			[]event{bad("frame length 18446744073709551615 exceeds the 0 bytes remaining in the message")},
		},
		"length that does not end": {
			[][]byte{append(packed("abc"), bytes.Repeat([]byte{0xff}, 11)...)},
			append(got("abc"), bad("invalid frame length varint: ff ff ff ff ff ff ff ff ff ff")),
		},
		"large in one piece": {
			[][]byte{packed("abc", huge+"x", "def")},
			append(append(got("abc"), cut(65537, "unchunked frame of 65537 bytes: frames over 65536 bytes must be chunked")), got("def")...),
		},
		"lane of one chunk": {
			[][]byte{packed(firstChunk(1, last, 20, large))},
			got(large),
		},
		"lanes between each other and small frames": {
			[][]byte{
				packed("abc", firstChunk(1, 0, 20, large[:5]), firstChunk(2, 0, 20, ""), "def"),
				packed(chunkOf(2, 0, large[:19])),
				packed(chunkOf(1, 0, "")),
				packed(chunkOf(1, last, large[5:]), "ghi"),
				packed(chunkOf(2, last, large[19:])),
			},
			got("abc", "def", large, "ghi", large),
		},
		"abort": {
			[][]byte{packed(firstChunk(1, 0, 20, "xxx")), packed(chunkOf(1, abort, "")), packed(chunkOf(1, last, large))},
			nil,
		},
		"lane that is not open": {
			[][]byte{packed(chunkOf(7, 0, "xxx")), packed(chunkOf(7, last, "xxx")), packed(chunkOf(7, abort, ""))},
			nil,
		},
		"two first chunks": {
			[][]byte{
				packed(firstChunk(1, 0, 30, "old")),
				packed(firstChunk(1, 0, 20, large[:5])),
				packed(chunkOf(1, last, large[5:])),
			},
			append([]event{cut(3, "lane 1: new frame started before the last one ended; partial frame dropped")}, got(large)...),
		},
		"too much": {
			[][]byte{packed(firstChunk(1, 0, 20, "xxx")), packed(chunkOf(1, last, large)), packed(chunkOf(1, last, "x"))},
			[]event{cut(3, "lane 1 dropped: received 23 bytes, but 20 were declared")},
		},
		"too little": {
			[][]byte{packed(firstChunk(1, 0, 20, "xxx")), packed(chunkOf(1, last, "x")), packed(chunkOf(1, last, large[4:]))},
			[]event{cut(3, "lane 1 dropped: frame ended after 4 of 20 declared bytes")},
		},
		"chunk cut short": {
			[][]byte{packed(firstChunk(1, 0, 20, large[:5])), packed(chunkOf(1, 0, large[5:]))[:10], packed(chunkOf(1, last, large[5:]))},
			append([]event{bad("frame length 18 exceeds the 9 bytes remaining in the message")}, got(large)...),
		},
		"chunk and rubbish": {
			[][]byte{packed(firstChunk(1, 0, 20, large[:5])), append(packed(chunkOf(1, last, large[5:])), 9, 'x')},
			append(got(large), bad("frame length 9 exceeds the 1 bytes remaining in the message")),
		},
		"chunk without a lane": {
			[][]byte{packed("\x07\x00\xff")},
			[]event{bad("chunk: invalid lane varint")},
		},
		"first chunk without a size": {
			[][]byte{packed(chunkOf(9, wire.FlagFirst, ""))},
			[]event{bad("lane 9: first chunk has no valid frame size")},
		},
		"first chunk of less than a frame": {
			[][]byte{packed(firstChunk(9, last, 2, "xx"))},
			[]event{bad("lane 9: first chunk has no valid frame size")},
		},
		"large chunk": {
			[][]byte{packed(firstChunk(1, 0, 90_000, "")), packed(chunkOf(1, 0, huge+"x")), packed(chunkOf(1, 0, "x"))},
			[]event{cut(65537, "lane 1 dropped: chunk of 65537 bytes exceeds the limit of 65536")},
		},
		"chunk in chunks": {
			[][]byte{packed(firstChunk(1, 0, 20, "\x07")), packed(chunkOf(1, last, large[1:]))},
			[]event{bad("lane 1: nested chunk")},
		},
		"above the limit": {
			[][]byte{
				packed(firstChunk(1, 0, 100_001, huge[:1000])),
				packed(chunkOf(1, 0, huge[:60_000])), // with this chunk the head is complete
				packed("abc"),
				packed(chunkOf(1, last, huge[:39_001]), "def"),
			},
			[]event{
				{"oversized large frame", huge[:1000] + huge[:laneHead], 100_001},
				{Frame.String(), "abc", 3}, {Frame.String(), "def", 3},
			},
		},
		"a size of 2^63 and more": {
			[][]byte{packed(firstChunk(1, 0, math.MaxUint64, huge))},
			[]event{{"oversized large frame", huge[:laneHead], math.MaxInt64}},
		},
		"far above the limit": {
			append([][]byte{packed(firstChunk(1, 0, 1<<31, huge))},
				packed(chunkOf(1, 0, huge)), packed(chunkOf(1, 0, huge)), packed(chunkOf(1, 0, huge)),
				packed(chunkOf(1, 0, huge)), packed(chunkOf(1, 0, huge)), packed(chunkOf(1, 0, huge), "abc"), packed("def")),
			[]event{{"oversized large frame", huge[:laneHead], 1 << 31}, {"overrun", "", 400_000}},
		},
		"more than lanes may hold": {
			[][]byte{
				packed(firstChunk(1, 0, 100_000, huge)), packed(firstChunk(2, 0, 100_000, huge)),
				packed(chunkOf(1, 0, "x"), chunkOf(2, 0, "x")), // these take all memory that lanes may have
				packed(firstChunk(3, 0, 9, "xxx"), firstChunk(4, 0, 50_000, "xxx")),
				packed(chunkOf(3, last, "xxxxxx")),
				packed(chunkOf(1, last, huge[:99_999-len(huge)])),
				packed(firstChunk(5, last, 20, large)),
				packed(chunkOf(4, last, huge[:49_997])),
			},
			[]event{
				{"oversized large frame", "xxxxxxxxx", 9},
				{LargeFrame.String(), huge + "x" + huge[:99_999-len(huge)], 100_000},
				{LargeFrame.String(), large, 20},
				{"oversized large frame", "xxx" + huge[:laneHead], 50_000},
			},
		},
	}
	for name, test := range tests {
		for by, read := range readers {
			t.Run(name+"/"+by, func(t *testing.T) {
				u := newTestUnpacker(limit)
				for _, m := range test.messages {
					if !u.discarding.Load() {
						read(u, bytes.Clone(m))
					}
				}
				if diff := cmp.Diff(test.want, u.events); diff != "" {
					t.Errorf("want -, got +:\n%.2000s", diff)
				}
			})
		}
	}
}

func TestUnpackText(t *testing.T) {
	u := newTestUnpacker(1000)
	u.unpacker.Message(Text, packed("abc"))
	u.unpacker.Oversized(Binary, packed("abc"), 200_000)
	u.unpacker.Oversized(Binary, append(binary.AppendUvarint(nil, 150_000), "abc"...), 200_000)
	want := []event{
		{What: "malformed", Data: "unexpected text message: frames must be sent in binary messages"},
		{What: "malformed", Data: "websocket message of 200000 bytes is too large: chunk frames over 65536 bytes, and split smaller frames across messages"},
		{What: "malformed", Data: "unchunked frame of 150000 bytes: frames over 65536 bytes must be chunked", Size: 3},
	}
	if diff := cmp.Diff(want, u.events); diff != "" {
		t.Errorf("want -, got +:\n%s", diff)
	}
}

// TestFrameAboveMaxMessage: even a small frame can be above a low MaxMessage.
func TestFrameAboveMaxMessage(t *testing.T) {
	u := newTestUnpacker(4)
	u.read(bytes.NewReader(packed("abcd", "abcde", "abc")))
	want := []event{{"frame", "abcd", 4}, {"oversized frame", "abcde", 5}, {"frame", "abc", 3}}
	if diff := cmp.Diff(want, u.events); diff != "" {
		t.Errorf("want -, got +:\n%s", diff)
	}
}
