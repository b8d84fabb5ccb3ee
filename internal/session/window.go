package session

import (
	"context"
	"errors"
	"math"
	"sync"

	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

var errResponded = errors.New("response already sent")

// sendWindow applies the caller's flow control to stream items, and keeps items and events from
// following the response.
type sendWindow struct {
	writeLock chan struct{} // holds one token; a channel, so that waiting can be canceled

	closed bool // the response is being sent; guarded by writeLock

	mu       sync.Mutex
	items    int64         // remaining item credit
	bytes    int64         // remaining byte credit
	maxBytes int64         // byte credit with no item in flight
	credited chan struct{} // closed on new credit; nil without waiters
}

// newSendWindow returns the window that r asks for. Zero means unlimited.
func newSendWindow(r *wire.Request) *sendWindow {
	w := &sendWindow{writeLock: make(chan struct{}, 1), items: int64(r.Window), bytes: r.WindowBytes}
	w.writeLock <- struct{}{}
	if r.Window == 0 {
		w.items = math.MaxInt64
	}
	if r.WindowBytes == 0 {
		w.bytes = math.MaxInt64
	}
	w.maxBytes = w.bytes
	return w
}

// credit extends the window. The amounts come from the peer, so the sums must not overflow.
func (w *sendWindow) credit(items, bytes uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.items = saturatingAdd(w.items, items)
	w.bytes = min(saturatingAdd(w.bytes, bytes), w.maxBytes)
	if w.credited != nil {
		close(w.credited)
		w.credited = nil
	}
}

// acquire waits for the credit to send an item of size bytes. An item larger than the whole window
// may be sent when no other is in flight.
func (w *sendWindow) acquire(ctx context.Context, size int64) error {
	for {
		w.mu.Lock()
		if w.items > 0 && (w.bytes >= size || w.bytes == w.maxBytes) {
			w.items--
			w.bytes -= size
			w.mu.Unlock()
			return nil
		}
		if w.credited == nil {
			w.credited = make(chan struct{})
		}
		credited := w.credited
		w.mu.Unlock()
		select {
		case <-credited:
		case <-ctx.Done():
			return rpcerr.FromContext(ctx, rpcerr.ExecutedYes)
		}
	}
}

// send calls write, unless the window is closed.
func (w *sendWindow) send(ctx context.Context, write func() error) error {
	select {
	case <-w.writeLock:
	case <-ctx.Done():
		return rpcerr.FromContext(ctx, rpcerr.ExecutedYes)
	}
	defer func() { w.writeLock <- struct{}{} }()
	if w.closed {
		return errResponded
	}
	return write()
}

// close waits for the current write and prevents further ones. It precedes the response.
func (w *sendWindow) close() {
	<-w.writeLock
	w.closed = true
	w.writeLock <- struct{}{}
}

// saturatingAdd returns n + more, capped at math.MaxInt64.
func saturatingAdd(n int64, more uint64) int64 {
	if more > uint64(math.MaxInt64-max(n, 0)) {
		return math.MaxInt64
	}
	return n + int64(more)
}
