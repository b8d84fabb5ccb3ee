package link

import (
	"bytes"
	"encoding/binary"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/mpreg/mpreg/internal/testkit/allocs"
	"github.com/mpreg/mpreg/internal/wire"
)

// wireReader decodes what a scheduler writes, independently of the link's reader.
type wireReader struct {
	t        rapid.TB
	framed   bool
	partial  map[uint64][]byte // by lane; 0 for a fragmented message
	messages [][]byte
}

func newWireReader(t rapid.TB, s *scheduler) *wireReader {
	return &wireReader{t: t, framed: s.framed, partial: make(map[uint64][]byte)}
}

// readWrite reads the next write of s.
func (r *wireReader) readWrite(s *scheduler) {
	out := s.take()
	for data := out.buf; len(data) > 0; {
		first, masked, size := data[0], data[1]&0x80 != 0, int(data[1]&0x7f)
		data = data[2:]
		least := 0
		switch size {
		case 126:
			size, least, data = int(binary.BigEndian.Uint16(data)), 126, data[2:]
		case 127:
			size, least, data = int(binary.BigEndian.Uint64(data)), 1<<16, data[8:]
		}
		if size < least || masked != s.out.masked {
			r.t.Fatalf("websocket frame of %d bytes, masked %t, has an invalid header", size, masked)
		}
		key := make([]byte, 4)
		if masked {
			key, data = data[:4], data[4:]
		}
		payload := bytes.Clone(data[:size])
		for i := range payload {
			payload[i] ^= key[i%4]
		}
		r.websocketFrame(first, payload)
		data = data[size:]
	}
	s.release(&out)
}

func (r *wireReader) websocketFrame(first byte, payload []byte) {
	if !r.framed {
		if _, open := r.partial[0]; open != (first&0x0f == 0) {
			r.t.Fatalf("opcode %d, with a fragmented message open: %t", first&0x0f, open)
		}
		r.piece(0, payload, first&0x80 != 0)
		return
	}
	for len(payload) > 0 {
		size, n := binary.Uvarint(payload)
		frame := payload[n : n+int(size)]
		payload = payload[n+int(size):]
		if wire.FrameKind(frame[0]) != wire.KindChunk {
			r.messages = append(r.messages, frame)
		} else if c, _ := parseChunk(frame); c.abort {
			delete(r.partial, c.lane)
		} else {
			r.piece(c.lane, c.body, c.last)
		}
	}
}

func (r *wireReader) piece(lane uint64, data []byte, last bool) {
	r.partial[lane] = append(r.partial[lane], data...)
	if len(r.partial) > maxShortLanes {
		r.t.Fatalf("%d lanes are open", len(r.partial))
	}
	if last {
		r.messages = append(r.messages, r.partial[lane])
		delete(r.partial, lane)
	}
}

// numbered returns a message of at least 4 bytes that identifies its transfer and its position there.
func numbered(transfer, n, size int) []byte {
	message := bytes.Repeat([]byte{byte(transfer + n)}, max(size, 4))
	copy(message, []byte{byte(wire.KindItem), 0, byte(transfer), byte(n)})
	return message
}

// TestSchedulerDelivers checks, for any mix of messages, writes and withdrawals, that each transfer arrives whole and in
// order, that nothing arrives after its withdrawal, and that an empty scheduler holds nothing.
func TestSchedulerDelivers(t *testing.T) {
	sizes := rapid.OneOf(rapid.IntRange(0, 130), rapid.IntRange(4000, 4200), rapid.IntRange(65_400, 65_540), rapid.IntRange(0, 200_000))
	rapid.Check(t, func(t *rapid.T) {
		s := &scheduler{framed: rapid.Bool().Draw(t, "framed"), out: output{masked: rapid.Bool().Draw(t, "masked")}}
		s.lanes.peerLimit = rapid.SampledFrom([]int{0, 300_000}).Draw(t, "peerLimit")
		r := newWireReader(t, s)
		var transfers [12]transfer
		var want [len(transfers)][][]byte
		for range rapid.IntRange(1, 60).Draw(t, "steps") {
			i := rapid.IntRange(0, len(transfers)-1).Draw(t, "transfer")
			tr := &transfers[i]
			switch step := rapid.IntRange(0, 7).Draw(t, "step"); {
			case step == 0:
				r.readWrite(s)
			case step == 1:
				waiting := 0
				for records := tr.records(); len(records) > 0; waiting++ {
					_, _, records = cutRecord(records)
				}
				if tr.large != nil {
					waiting++
				}
				want[i] = want[i][:len(want[i])-waiting]
				s.withdraw(tr)
				tr.withdrawn = false
			case step == 2:
				s.blocked = !s.blocked
			case tr.large == nil:
				m := numbered(i, len(want[i]), sizes.Draw(t, "size"))
				want[i] = append(want[i], m)
				if parts := [][]byte{m[:2], m[2:]}; s.keepsUp(len(m)) {
					s.addDirect(Binary, len(m), parts)
				} else {
					s.add(tr, Binary, len(m), parts, false)
				}
			}
		}
		for !s.empty() {
			r.readWrite(s)
		}
		var got [len(transfers)][][]byte
		for _, m := range r.messages {
			got[m[2]] = append(got[m[2]], m)
		}
		for i := range want {
			if !slices.EqualFunc(got[i], want[i], bytes.Equal) || !transfers[i].empty() {
				t.Fatalf("transfer %d: %d messages arrived, which differ from the %d sent", i, len(got[i]), len(want[i]))
			}
		}
		if s.smallCost != 0 || s.largeCost != 0 || s.largeCount != 0 || s.prompt.bytes != 0 || s.backlog.bytes != 0 || len(s.lanes.active) != 0 || s.lanes.bytes != 0 || len(r.partial) != 0 {
			t.Fatalf("in the end: %+v, with %d partial messages", s, len(r.partial))
		}
	})
}

// TestSmallMessageWaitsForNoTransfer checks that a small message is in the next write, however many transfers wait, and
// that transfers share the rest evenly, even while small messages alone could fill every write.
func TestSmallMessageWaitsForNoTransfer(t *testing.T) {
	s := &scheduler{framed: true, blocked: true}
	r := newWireReader(t, s)
	add := func(tr *transfer, id, size int) { s.add(tr, Binary, size, [][]byte{numbered(id, 0, size)}, false) }
	var streams [100]transfer
	for i := range streams {
		for range 3 {
			add(&streams[i], i, 40_000)
		}
	}
	const small = 127
	add(new(transfer), small, 10)
	if r.readWrite(s); r.messages[0][2] != small {
		t.Errorf("the first message is of transfer %d", r.messages[0][2])
	}
	for streams[0].list != nil {
		for range 20 {
			add(new(transfer), small, promptBytes)
		}
		r.readWrite(s)
	}
	var received [len(streams)]int
	for _, m := range r.messages {
		if m[2] != small {
			received[m[2]]++
		}
	}
	if least := slices.Min(received[:]); least < 2 {
		t.Errorf("when one stream had sent 3 messages, another had sent %d", least)
	}
}

// TestBacklogDoesNotBlockSmallerMessages puts a message behind many that are larger, but of the same class.
func TestBacklogDoesNotBlockSmallerMessages(t *testing.T) {
	for name, tt := range map[string]struct {
		backlog, backlogSize, size int
		control                    bool
		writes                     int
	}{
		"control": {20_000, 20, 20, true, 1},
		"prompt":  {2000, 3800, 100, false, 2},
		"large":   {30, 1 << 20, 70_000, false, 2 * (maxActiveLanes + 1)},
	} {
		t.Run(name, func(t *testing.T) {
			s := &scheduler{framed: true, blocked: true}
			backlog := [][]byte{numbered(0, 0, tt.backlogSize)}
			for range tt.backlog {
				s.add(new(transfer), Binary, tt.backlogSize, backlog, false)
			}
			late := new(transfer)
			s.add(late, Binary, tt.size, [][]byte{numbered(1, 0, tt.size)}, tt.control)
			r := newWireReader(t, s)
			for range tt.writes {
				r.readWrite(s)
			}
			if !late.empty() {
				t.Errorf("it still waits after %d writes", tt.writes)
			}
		})
	}
}

func TestSchedulerUpdatesTimeouts(t *testing.T) {
	for _, size := range []int{10, 200_000} {
		for _, framed := range []bool{false, true} {
			s := &scheduler{framed: framed}
			updates := 0
			tr := &transfer{deadline: time.Now().Add(time.Hour), setTimeout: func(m []byte, _ time.Duration) {
				updates++
				m[5] = 'T'
			}}
			s.add(tr, Binary, size, [][]byte{numbered(1, 1, size)}, false)
			r := newWireReader(t, s)
			for !s.empty() {
				r.readWrite(s)
			}
			if updates != 1 || r.messages[0][5] != 'T' {
				t.Errorf("%d bytes, framed %t: %d updates, message %q", size, framed, updates, r.messages[0][:6])
			}
		}
	}
}

func TestDirectWritesReuseMemory(t *testing.T) {
	s := &scheduler{framed: true, out: output{masked: true}}
	parts := [][]byte{make([]byte, 128)}
	n := allocs.PerRun(t, 100, func() {
		for range 64 {
			s.addDirect(Binary, 128, parts)
		}
		out := s.take()
		s.release(&out)
	})
	if n != 0 {
		t.Errorf("%v allocations per write", n)
	}
}
