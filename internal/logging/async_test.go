package logging

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

// blockingWriter blocks while full is set, until unblock is closed.
type blockingWriter struct {
	unblock chan struct{}
	wrote   []string
	full    atomic.Bool
}

func (w *blockingWriter) Write(p []byte) (int, error) {
	if w.full.Load() {
		<-w.unblock
	}
	w.wrote = append(w.wrote, strings.TrimSpace(string(p)))
	return len(p), nil
}

func newLogger(w io.Writer) *slog.Logger {
	return slog.New(slog.NewTextHandler(w, &slog.HandlerOptions{ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey || a.Key == slog.LevelKey {
			return slog.Attr{}
		}
		return a
	}}))
}

// Logging is synchronous unless the writer blocks. Then lines arrive later, in order, and dropped
// lines are counted.
func TestLogQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &blockingWriter{unblock: make(chan struct{})}
		log := Async(newLogger(w)).With("node", "a")
		log.Info("first")
		if !slices.Equal(w.wrote, []string{"msg=first node=a"}) {
			t.Errorf("at once: %q", w.wrote)
		}
		w.full.Store(true)
		const lost = 7
		want := []string{"msg=first node=a"}
		for i := range 1 + maxQueuedLines + lost { // the first of them is being written
			log.Info(fmt.Sprint(i))
			if i <= maxQueuedLines {
				want = append(want, fmt.Sprintf("msg=%d node=a", i))
			}
		}
		close(w.unblock)
		synctest.Wait()
		want = slices.Insert(want, 3, fmt.Sprintf(`msg="log records dropped: log output is blocked" node=a lines=%d`, lost))
		if !slices.Equal(w.wrote, want) {
			t.Errorf("%d lines, want %d: %q…", len(w.wrote), len(want), w.wrote[:min(5, len(w.wrote))])
		}
		log.Info("last")
		if got := w.wrote[len(w.wrote)-1]; got != "msg=last node=a" {
			t.Errorf("afterwards: %q", got)
		}
	})
}

// panicking is a handler that panics.
type panicking struct {
	slog.Handler
	seen *[]string
}

func (panicking) Enabled(context.Context, slog.Level) bool { return true }

func (p panicking) Handle(_ context.Context, r slog.Record) error {
	*p.seen = append(*p.seen, r.Message)
	panic("no disk")
}

func TestLogHandlerPanics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var seen []string
		log := Async(slog.New(panicking{slog.DiscardHandler, &seen}))
		log.Info("first")
		log.Info("second")
		if want := []string{"first", "second"}; !slices.Equal(seen, want) {
			t.Errorf("handled %q, want %q", seen, want)
		}
	})
}

// exitingWriter ends its goroutine on the first write.
type exitingWriter struct{ writes int }

func (w *exitingWriter) Write(p []byte) (int, error) {
	if w.writes++; w.writes == 1 {
		runtime.Goexit()
	}
	return len(p), nil
}

func TestAsyncSurvivesGoexit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := new(exitingWriter)
		log := Async(slog.New(slog.NewTextHandler(w, nil)))
		log.Info("first")
		log.Info("second")
		if w.writes != 2 {
			t.Errorf("%d writes, want 2", w.writes)
		}
	})
}
