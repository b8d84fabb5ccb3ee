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
	// reader is the other half of the link. The writer hands off its read loop before a sender blocks, and wakes a
	// parked read loop when the link ends.
	reader *reader

	// flushers counts the flusher, the one goroutine that currently writes to the socket; see flush.go. Add is called
	// only under mu while err is nil, so Wait is safe once the link has ended.
	flushers sync.WaitGroup
	// flushFunc is the method flush, bound once so that starting it allocates nothing.
	flushFunc func()

	// The flusher owns the write in progress and the compressor.
	writing    output
	compressor compressor

	// mu guards all of the following fields.
	mu    sync.Mutex
	queue queue
	// waiting holds, for each class, the senders that wait for queue space. It is nil until a sender has to wait.
	waiting     *[spaceClasses]rotation
	soleTaken   bool // a sender holds the turn of [Link.AwaitSoleTurn]
	flushing    bool // a flusher runs
	contended   bool // the last write had several messages, so concurrent senders are likely
	burstFrames int  // number of frames that a busy reader has flushed since its last read

	keepalive keepalive
	// timer schedules the keepalive checks and, once a close frame is sent or received, the close timeout.
	timer *time.Timer
	due   time.Time // when timer fires

	// The following fields track the end of the link; see close.go.
	closing       error // why the link closes; once it is set, nothing more is queued
	closeSent     bool  // our close frame is written
	closeReceived bool  // the peer's close frame is read, or nothing can be read
	err           error // why the link ended
}

func (w *writer) init(e *endpoint, r *reader) {
	w.endpoint = e
	w.reader = r
	w.flushFunc = w.flush
	w.queue.framed = e.framed
	// Only clients mask their frames, so in.masked means that this end is the server.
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

// SetPeerLimit records the size of the largest frame that the peer accepts. It only limits how many bytes of large
// frames are interleaved: the link still sends a larger frame.
func (w *writer) SetPeerLimit(bytes int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.queue.lanes.peerLimit = int(min(bytes, math.MaxInt/2))
}
