package link

import (
	"math"
	"sync"
	"time"
)

// writer is the writing half of a link. It queues messages, flushes them and pings the peer. It also owns the state of
// closing, which decides whether anything more may be queued.
type writer struct {
	*endpoint
	reader *reader // is handed off before a sender blocks, and unparked when the link ends

	flushers  sync.WaitGroup // Add only under mu while err is nil
	flushFunc func()         // flush, bound once so that starting it allocates nothing

	// Owned by the flusher.
	writing    output
	compressor compressor

	mu            sync.Mutex
	queue         queue
	waiting       *[spaceClasses]rotation // senders that wait for space; nil until one has
	soleTaken     bool                    // see [Link.AwaitSoleTurn]
	flushing      bool                    // a flusher runs
	contended     bool                    // the last batch had several messages or frames
	burstFrames   int                     // frames that a busy reader has flushed since its last read
	keepalive     keepalive
	timer         *time.Timer // keepalive, then the wait for the peer's close frame
	due           time.Time   // when timer fires
	closing       error       // why the link closes; once it is set, nothing more is queued
	closeSent     bool        // our close frame is written
	closeReceived bool        // the peer's close frame is read, or nothing can be read
	err           error       // why the link ended
}

func (w *writer) init(e *endpoint, r *reader) {
	w.endpoint, w.reader = e, r
	w.flushFunc = w.flush
	w.queue.framed = e.framed
	w.queue.out = output{masked: !e.conn.in.masked, records: e.cfg.Compression}
	w.queue.backlog.meter = e.cfg.Meter
	w.keepalive = newKeepalive(&e.cfg, e.conn.in.masked)
}

// finish waits until the link has ended and its flushers have exited.
func (w *writer) finish() {
	<-w.done
	w.flushers.Wait()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.queue.backlog.close()
}

// SetPeerLimit records the size of the largest frame that the peer accepts.
func (w *writer) SetPeerLimit(bytes int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.queue.lanes.peerLimit = int(min(bytes, math.MaxInt/2))
}
