package process

import (
	"bytes"
	"log/slog"
	"regexp"
	"strings"
	"time"
	"unicode/utf8"
)

const (
	// maxLineBytes limits the size of a log record. Longer lines are split.
	maxLineBytes = 16 << 10

	// flushDelay is how long an unterminated line or a stack trace waits for its end. It is also the interval
	// at which the states of a progress bar are logged.
	flushDelay = time.Second
)

// afterCause matches what JavaScript runtimes print after the message of an uncaught error: its stack, its
// properties and their own version. Python prints the message last.
var afterCause = regexp.MustCompile(`^(\s|}$|(Node\.js|Bun) v\d)`)

// colors matches a terminal's color codes, which Deno also writes to a pipe.
var colors = regexp.MustCompile(`\x1b\[[\d;]*m`)

// lineLogger logs a process's output, one record per line or stack trace. A write waits for the previous
// one to be logged. The fields after done belong to the goroutine.
type lineLogger struct {
	writes chan []byte
	done   chan struct{}

	log       *slog.Logger
	line      []byte     // not logged yet
	trace     traceback  // complete lines that are not logged yet
	returned  bool       // a carriage return followed line, so the next text replaces it
	loggedAt  time.Time  // when a line without a newline was last logged
	writtenAt time.Time  // of the latest write
	last      outputLine // the latest that may name the cause of an exit
}

// outputLine is a line of output, and when it was written.
type outputLine struct {
	text string
	at   time.Time
}

// newLineLogger returns a logger whose writes wait for start.
func newLineLogger() *lineLogger {
	return &lineLogger{writes: make(chan []byte), done: make(chan struct{})}
}

// start begins to log. The caller must call close.
func (w *lineLogger) start(log *slog.Logger) {
	w.log = log
	go w.run()
}

// Write implements io.Writer.
func (w *lineLogger) Write(data []byte) (int, error) {
	w.writes <- bytes.Clone(data)
	return len(data), nil
}

// close logs the remaining output and returns the last line that may name the cause of an exit.
func (w *lineLogger) close() outputLine {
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
				w.flushTrace()
				return
			}
			w.writtenAt = time.Now()
			if w.add(data) {
				due = nil
			}
			if due == nil && (len(w.line) > 0 || len(w.trace.lines) > 0) {
				due = time.After(flushDelay)
			}
		case <-due:
			w.flush()
			w.flushTrace()
			w.loggedAt, due = time.Now(), nil
		}
	}
}

// add appends output to the current line, and reports whether it ended any line.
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
		text := string(bytes.ToValidUTF8(colors.ReplaceAll(w.line, nil), []byte("\uFFFD")))
		if !w.trace.isFatal() && !afterCause.MatchString(text) {
			w.last = outputLine{text, w.writtenAt}
		}
		w.logLine(text)
	}
	w.line, w.returned = w.line[:0], false
}

// logLine logs a line, or holds it back as part of a stack trace.
func (w *lineLogger) logLine(text string) {
	if !w.trace.continuesWith(text) {
		w.flushTrace()
		if !startsTraceback(text) {
			w.log.Info(text)
			return
		}
	}
	w.trace.add(text)
}

func (w *lineLogger) flushTrace() {
	if lines := w.trace.lines; len(lines) == 1 {
		w.log.Info(lines[0])
	} else if len(lines) > 1 {
		w.log.Info(lines[0], "stack", strings.Join(lines[1:], "\n"))
	}
	w.trace = traceback{}
}
