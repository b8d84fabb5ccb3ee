package link

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"pgregory.net/rapid"
)

// TestReadBuffer reads messages of any sizes, in any pieces, one after another.
func TestReadBuffer(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		const limit = 200_000
		var b readBuffer
		sizes := rapid.SliceOf(rapid.OneOf(
			rapid.IntRange(0, 10_000),
			rapid.SampledFrom([]int{LargeMessage - 1, LargeMessage, LargeMessage + 1, limit - 1, limit, limit + 1, 2 * limit}),
		)).Draw(t, "sizes")
		for i, n := range sizes {
			message := bytes.Repeat([]byte{byte(i)}, n)
			r := io.Reader(bytes.NewReader(message))
			if rapid.Bool().Draw(t, "end with data") {
				r = iotest.DataErrReader(r)
			}
			head, err := b.fill(r)
			m := largeMessage{data: head, size: int64(len(head))}
			if err == nil {
				m, err = readLarge(head, r, limit, unmetered{})
			}
			if n > limit {
				m.data, message = nil, nil // only its outline is kept
			}
			if !bytes.Equal(m.data, message) || m.size != int64(n) || !errors.Is(err, io.EOF) {
				t.Fatalf("message %d of %d bytes: kept %d of %d bytes, %v", i, n, len(m.data), m.size, err)
			}
			b.release()
		}
	})
}

func TestReadBufferFails(t *testing.T) {
	var b readBuffer
	broken := errors.New("broken")
	got, err := b.fill(io.MultiReader(bytes.NewReader([]byte("some")), iotest.ErrReader(broken)))
	if string(got) != "some" || !errors.Is(err, broken) {
		t.Errorf("fill returned %q, %v", got, err)
	}
	meter := &limitedMeter{limit: 100}
	if _, err := readLarge(got, iotest.ErrReader(broken), 100, meter); !errors.Is(err, broken) || meter.held != 0 {
		t.Errorf("readLarge returned %v, with %d bytes held", err, meter.held)
	}
}

// limitedMeter allows one upload at a time, of up to limit bytes.
type limitedMeter struct {
	unmetered
	limit, held int64
}

var errNoMemory = errors.New("no memory")

func (m *limitedMeter) BeginUpload([]byte) Upload { return m }
func (m *limitedMeter) Release()                  { m.held = 0 }
func (m *limitedMeter) Queued(delta int64)        { m.held += delta }

func (m *limitedMeter) Grow(n int64) error {
	if m.held+n > m.limit {
		return errNoMemory
	}
	m.held += n
	return nil
}

func TestRejectedMessageKeepsItsID(t *testing.T) {
	message := `{"cmds":[{"args":["` + strings.Repeat("x", 1<<20) + `"]}],"u":"7"}`
	meter := &limitedMeter{limit: 200_000}
	m, err := readLarge([]byte(message[:10]), strings.NewReader(message[10:]), 2<<20, meter)
	if !errors.Is(err, io.EOF) || !errors.Is(m.rejection, errNoMemory) || m.size != int64(len(message)) || meter.held != 0 {
		t.Errorf("read %d bytes, holds %d: %v, %v", m.size, meter.held, err, m.rejection)
	}
	if want := `{"cmds":[{}],"u":"7"}`; string(m.data) != want {
		t.Errorf("kept %s, want %s", m.data, want)
	}
}

func TestBacklog(t *testing.T) {
	meter := new(limitedMeter)
	q := scheduler{backlog: backlog{meter: meter}}
	want := func(steps int64) {
		t.Helper()
		if meter.held != steps*LargeMessage {
			t.Errorf("%d bytes reported, want %d", meter.held, steps*LargeMessage)
		}
	}
	const size = 40 << 10
	data := [][]byte{make([]byte, size)}
	q.addDirect(Text, size, data)
	want(0)
	q.add(new(transfer), Text, size, data, false)
	want(1)
	writing := q.take()
	withdrawn := new(transfer)
	q.add(withdrawn, Text, size, data, false)
	q.add(new(transfer), Text, size, data, false)
	want(2)
	q.release(&writing)
	want(1)
	q.withdraw(withdrawn)
	want(0)
	q.addDirect(Text, size, data)
	want(1)
	q.backlog.close()
	q.drop()
	want(0)
}
