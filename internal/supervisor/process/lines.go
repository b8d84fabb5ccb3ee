package process

import (
	"bytes"
	"log/slog"
	"slices"
)

// maxLine bounds a record of the log, in bytes. A longer line becomes several.
const maxLine = 16 << 10

// lines passes on what a process prints, one line a record. One goroutine at a time writes to it,
// because a process whose output and errors go to the same writer has one pipe for both.
type lines struct {
	log  *slog.Logger
	rest []byte // of a line whose end has not come
	last string // what the process has said last
}

// Write implements io.Writer.
func (l *lines) Write(data []byte) (int, error) {
	text := slices.Concat(l.rest, data)
	for {
		end := bytes.IndexByte(text, '\n')
		next := end + 1
		if end > maxLine || end < 0 && len(text) > maxLine {
			end, next = maxLine, maxLine
		}
		if end < 0 {
			l.rest = append(l.rest[:0], text...)
			return len(data), nil
		}
		l.say(text[:end])
		text = text[next:]
	}
}

func (l *lines) flush() { l.say(l.rest) }

func (l *lines) say(line []byte) {
	if line = bytes.TrimRight(line, "\r"); len(line) > 0 {
		l.last = string(bytes.ToValidUTF8(line, []byte("\uFFFD")))
		l.log.Info(l.last)
	}
}
