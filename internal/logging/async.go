package logging

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// writeTimeout is how long a caller waits for its line to be written. Most writes take
	// microseconds, and waiting ensures that the line survives a crash.
	writeTimeout = 100 * time.Millisecond

	// maxQueuedLines limits the backlog of a blocked writer. Further lines are dropped and counted.
	maxQueuedLines = 1024
)

// asyncHandler sends records through a queue, which derived handlers share.
type asyncHandler struct {
	slog.Handler
	queue *logQueue
}

// Async returns a logger that writes to l, or to the default logger if l is nil, and blocks its
// caller for at most 100 ms.
func Async(l *slog.Logger) *slog.Logger {
	if l == nil {
		l = slog.Default()
	}
	return slog.New(asyncHandler{l.Handler(), new(logQueue)})
}

// Failing reports whether the latest write of a logger from [Async] is blocked, or has failed.
func Failing(l *slog.Logger) bool {
	h, _ := l.Handler().(asyncHandler)
	h.queue.mu.Lock()
	defer h.queue.mu.Unlock()
	return h.queue.stalled || h.queue.failed.Load()
}

// WithAttrs implements [slog.Handler].
func (h asyncHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return asyncHandler{h.Handler.WithAttrs(attrs), h.queue}
}

// WithGroup implements [slog.Handler].
func (h asyncHandler) WithGroup(name string) slog.Handler {
	return asyncHandler{h.Handler.WithGroup(name), h.queue}
}

// Handle implements [slog.Handler].
func (h asyncHandler) Handle(ctx context.Context, r slog.Record) error {
	line := logLine{h.Handler, ctx, r.Clone(), make(chan struct{})}
	if h.queue.add(line) {
		return nil
	}
	timer := time.NewTimer(writeTimeout)
	defer timer.Stop()
	select {
	case <-line.written:
	case <-timer.C:
		h.queue.stall(line)
	}
	return nil
}

// logQueue writes lines on a separate goroutine. A full pipe or a stalled log driver can block a
// writer forever, which must not block read loops or shutdown. The goroutine exists only while
// lines are queued, and nothing waits for it, because it may never exit.
type logQueue struct {
	failed atomic.Bool // the latest write did

	mu      sync.Mutex
	lines   []logLine
	writing bool // the goroutine is running
	stalled bool // a write timed out; callers do not wait until the queue is empty
	lost    int
}

type logLine struct {
	handler slog.Handler
	ctx     context.Context
	record  slog.Record
	written chan struct{} // closed after the write
}

// add queues a line, or drops it if the queue is full. It reports whether the caller should skip
// waiting for the write.
func (q *logQueue) add(line logLine) (stalled bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.lines) >= maxQueuedLines {
		q.lost++
		return true
	}
	q.lines = append(q.lines, line)
	if !q.writing {
		q.writing = true
		go q.write()
	}
	return q.stalled
}

// stall records that the wait for line timed out.
func (q *logQueue) stall(line logLine) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.stalled = q.writing && !isClosed(line.written)
}

// write drains the queue.
func (q *logQueue) write() {
	var written chan struct{} // of the line that is being written
	defer func() {
		if written != nil { // the handler called runtime.Goexit
			close(written)
			go q.write()
		}
	}()
	for {
		q.mu.Lock()
		if len(q.lines) == 0 {
			q.lines, q.writing, q.stalled = nil, false, false
			q.mu.Unlock()
			return
		}
		line, lost := q.lines[0], q.lost
		q.lines, q.lost = q.lines[1:], 0
		q.mu.Unlock()
		written = line.written
		q.failed.Store(!line.write())
		if lost > 0 {
			line.record = slog.NewRecord(time.Now(), slog.LevelWarn, "log records dropped: log output is blocked", 0)
			line.record.Add("lines", lost)
			line.write()
		}
		close(written)
		written = nil
	}
}

// write passes the line to its handler, whose panic must not crash the process.
func (l *logLine) write() (ok bool) {
	defer func() { _ = recover() }()
	return l.handler.Handle(l.ctx, l.record) == nil
}

// isClosed reports whether c, on which nothing is ever sent, is closed.
func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
