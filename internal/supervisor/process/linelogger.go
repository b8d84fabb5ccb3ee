package process

import (
	"bytes"
	"log/slog"
	"time"
	"unicode/utf8"
)

const (
	// maxLineBytes limits the size of a log record. Longer lines are split.
	maxLineBytes = 16 << 10

	// flushDelay is how long an unterminated line waits for its end. It is also the interval at which
	// the states of a progress bar are logged.
	flushDelay = time.Second
)

// lineLogger logs a process's output, one record per line. A write waits for the previous one to be
// logged. The fields after done belong to the goroutine.
type lineLogger struct {
	writes chan []byte
	done   chan struct{}

	log      *slog.Logger
	line     []byte    // not logged yet
	returned bool      // a carriage return followed line, so the next text replaces it
	loggedAt time.Time // when a line without a newline was last logged
	last     string    // most recently logged line
}

// newLineLogger returns a logger that must be closed.
func newLineLogger(log *slog.Logger) *lineLogger {
	w := &lineLogger{log: log, writes: make(chan []byte), done: make(chan struct{})}
	go w.run()
	return w
}

// Write implements io.Writer.
func (w *lineLogger) Write(data []byte) (int, error) {
	w.writes <- bytes.Clone(data)
	return len(data), nil
}

// close logs the remaining output and returns the last line.
func (w *lineLogger) close() string {
	close(w.writes)
	<-w.done
	return w.last
}

func (w *lineLogger) run() {
	defer close(w.done)
	var due <-chan time.Time // nil while no text is waiting
	for {
		select {
		case data, open := <-w.writes:
			if !open {
				w.flush()
				return
			}
			if w.add(data) {
				due = nil
			}
			if due == nil && len(w.line) > 0 {
				due = time.After(flushDelay)
			}
		case <-due:
			w.flush()
			w.loggedAt, due = time.Now(), nil
		}
	}
}

// add appends output to the current line, and reports whether it logged anything.
func (w *lineLogger) add(data []byte) (logged bool) {
	for _, b := range data {
		switch {
		case b == '\r':
			w.returned = len(w.line) > 0
			continue
		case b == '\n':
			w.flush()
			logged = true
			continue
		case w.returned && time.Since(w.loggedAt) < flushDelay:
			w.line, w.returned = w.line[:0], false
		case w.returned:
			w.flush()
			w.loggedAt, logged = time.Now(), true
		case len(w.line) >= maxLineBytes || len(w.line) > maxLineBytes-utf8.UTFMax && utf8.RuneStart(b):
			w.flush()
			logged = true
		}
		w.line = append(w.line, b)
	}
	return logged
}

func (w *lineLogger) flush() {
	if len(w.line) > 0 {
		w.last = string(bytes.ToValidUTF8(w.line, []byte("\uFFFD")))
		w.log.Info(w.last)
	}
	w.line, w.returned = w.line[:0], false
}
