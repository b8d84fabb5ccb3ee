package logging

import (
	"context"
	"log/slog"
	"sync"
	"time"
)

const (
	// logPatience is how long the code that logs a line waits until the line is written. Most
	// lines take microseconds, and a line that is written at once is there if the process crashes.
	logPatience = 100 * time.Millisecond

	// maxLogLines bounds the lines that wait while the writer of the log blocks. Further ones are
	// lost, and counted.
	maxLogLines = 1024
)

// logQueue writes the lines of a log in goroutines of its own. A full pipe or a stalled log driver
// may block a writer for ever. The links, whose readers log, and the end of the node must not wait
// for that. There is one such goroutine while there are lines, and no other waits for its end: it
// may never come.
type logQueue struct {
	mu      sync.Mutex
	lines   []logLine
	writing bool // a goroutine writes lines
	stalled bool // it takes long: nothing waits for it until there are no lines left
	lost    int
}

type logLine struct {
	handler slog.Handler
	ctx     context.Context
	record  slog.Record
	written chan struct{} // closed when it is
}

// queuedLog is a handler whose lines go through a queue. Handlers that are made of it share the queue.
type queuedLog struct {
	slog.Handler
	queue *logQueue
}

// Async returns l, or the default logger if l is nil, with a queue.
func Async(l *slog.Logger) *slog.Logger {
	if l == nil {
		l = slog.Default()
	}
	return slog.New(queuedLog{l.Handler(), new(logQueue)})
}

// WithAttrs implements [slog.Handler].
func (h queuedLog) WithAttrs(attrs []slog.Attr) slog.Handler {
	return queuedLog{h.Handler.WithAttrs(attrs), h.queue}
}

// WithGroup implements [slog.Handler].
func (h queuedLog) WithGroup(name string) slog.Handler {
	return queuedLog{h.Handler.WithGroup(name), h.queue}
}

// Handle implements [slog.Handler].
func (h queuedLog) Handle(ctx context.Context, r slog.Record) error {
	line := logLine{h.Handler, ctx, r.Clone(), make(chan struct{})}
	if h.queue.add(line) {
		return nil
	}
	timer := time.NewTimer(logPatience)
	defer timer.Stop()
	select {
	case <-line.written:
	case <-timer.C:
		h.queue.stall(line)
	}
	return nil
}

// add adds a line, and reports whether it is of no use to wait for it.
func (q *logQueue) add(line logLine) (stalled bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.lines) >= maxLogLines {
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

// stall notes that a line was not written in time.
func (q *logQueue) stall(line logLine) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.stalled = q.writing && !isClosed(line.written)
}

// write writes lines until there are none.
func (q *logQueue) write() {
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
		line.write()
		if lost > 0 {
			line.record = slog.NewRecord(time.Now(), slog.LevelWarn, "log lines were lost, because the log could not be written", 0)
			line.record.Add("lines", lost)
			line.write()
		}
		close(line.written)
	}
}

// write writes a line. A handler that panics must not take the process down.
func (l *logLine) write() {
	defer func() { _ = recover() }()
	_ = l.handler.Handle(l.ctx, l.record) // there is nowhere to log that
}

// isClosed reports whether c is closed. Nothing may be sent on c. A nil channel is never
// closed.
func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
