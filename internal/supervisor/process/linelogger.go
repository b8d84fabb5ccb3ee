package process

import (
	"bytes"
	"log/slog"
	"slices"
)

// maxLineBytes limits the size of a log record. Longer lines are split.
const maxLineBytes = 16 << 10

// lineLogger logs a process's output, one record per line. It needs no lock, because os/exec uses a
// single pipe when Stdout and Stderr are the same writer.
type lineLogger struct {
	log     *slog.Logger
	partial []byte // unterminated line
	last    string // most recently logged line
}

// Write implements io.Writer.
func (w *lineLogger) Write(data []byte) (int, error) {
	text := slices.Concat(w.partial, data)
	for {
		end := bytes.IndexByte(text, '\n')
		next := end + 1
		if end > maxLineBytes || end < 0 && len(text) > maxLineBytes {
			end, next = maxLineBytes, maxLineBytes
		}
		if end < 0 {
			w.partial = append(w.partial[:0], text...)
			return len(data), nil
		}
		w.logLine(text[:end])
		text = text[next:]
	}
}

func (w *lineLogger) flush() { w.logLine(w.partial) }

func (w *lineLogger) logLine(line []byte) {
	if line = bytes.TrimRight(line, "\r"); len(line) > 0 {
		w.last = string(bytes.ToValidUTF8(line, []byte("\uFFFD")))
		w.log.Info(w.last)
	}
}
