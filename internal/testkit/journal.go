package testkit

import (
	"context"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

// Quiet is a logger that drops everything, for tests that provoke what nodes
// complain about.
var Quiet = slog.New(slog.NewTextHandler(io.Discard, nil))

// Journal is a logger's handler that keeps the lines that a person should see:
// warnings and errors. The zero Journal is ready to use, by any number of
// goroutines.
//
// Nodes and clients log through a queue, so a line can arrive after the call that
// caused it, even Serve, has returned. Outside a synctest bubble, wait for expected
// lines with [Journal.Await] or [Journal.Final].
type Journal struct {
	All bool // also keep lines below a warning

	stopped atomic.Bool

	mu    sync.Mutex
	lines []string
}

// Enabled includes the info level, at which a node logs that it stopped.
func (j *Journal) Enabled(_ context.Context, level slog.Level) bool {
	return j.All || level >= slog.LevelInfo
}

// Handle keeps a line: its level, message and attributes.
func (j *Journal) Handle(_ context.Context, r slog.Record) error {
	if r.Message == "node stopped" {
		defer j.stopped.Store(true) // after the line is kept
	}
	if !j.All && r.Level < slog.LevelWarn {
		return nil
	}
	var b strings.Builder
	b.WriteString(r.Level.String() + " " + r.Message)
	r.Attrs(func(a slog.Attr) bool {
		b.WriteString(" " + a.String())
		return true
	})
	j.mu.Lock()
	defer j.mu.Unlock()
	j.lines = append(j.lines, b.String())
	return nil
}

// WithAttrs drops the attributes: they only say which node it is.
func (j *Journal) WithAttrs([]slog.Attr) slog.Handler { return j }

// WithGroup drops the group.
func (j *Journal) WithGroup(string) slog.Handler { return j }

// Logger returns a logger that writes to the journal.
func (j *Journal) Logger() *slog.Logger { return slog.New(j) }

// Take returns the lines since the last Take, and forgets them.
func (j *Journal) Take() []string {
	j.mu.Lock()
	defer j.mu.Unlock()
	lines := j.lines
	j.lines = nil
	return lines
}

// Await waits for a line that contains text. It does not remove any lines.
func (j *Journal) Await(t testing.TB, text string) {
	t.Helper()
	Eventually(t, "the log contains "+text, func() bool {
		j.mu.Lock()
		defer j.mu.Unlock()
		return slices.ContainsFunc(j.lines, func(line string) bool { return strings.Contains(line, text) })
	})
}

// Final waits until a node has logged that it stopped, and then takes the lines. A
// node's log is written in order, so no earlier line is still queued.
func (j *Journal) Final(t testing.TB) []string {
	t.Helper()
	Eventually(t, "the node logs that it stopped", j.stopped.Load)
	return j.Take()
}

// Brief fails the test if there were more than most lines since the last time.
func (j *Journal) Brief(t testing.TB, most int) {
	t.Helper()
	if lines := j.Take(); len(lines) > most {
		t.Errorf("%d lines in the log, want at most %d:\n%s", len(lines), most, strings.Join(lines, "\n"))
	}
}
