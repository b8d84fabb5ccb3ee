package logging

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

// jammed is a writer that blocks while gate is locked.
type jammed struct {
	gate  chan struct{} // closed: it writes
	wrote []string
	full  atomic.Bool
}

func (j *jammed) Write(p []byte) (int, error) {
	if j.full.Load() {
		<-j.gate
	}
	j.wrote = append(j.wrote, strings.TrimSpace(string(p)))
	return len(p), nil
}

func plain(w io.Writer) *slog.Logger {
	return slog.New(slog.NewTextHandler(w, &slog.HandlerOptions{ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey || a.Key == slog.LevelKey {
			return slog.Attr{}
		}
		return a
	}}))
}

// TestLogQueue: a line is written when the call that logs it returns, unless the writer blocks. Then
// the lines come later, in their order, and the lost ones are counted.
func TestLogQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &jammed{gate: make(chan struct{})}
		log := Async(plain(w)).With("node", "a")
		log.Info("first")
		if !slices.Equal(w.wrote, []string{"msg=first node=a"}) {
			t.Errorf("at once: %q", w.wrote)
		}
		w.full.Store(true)
		const lost = 7
		want := []string{"msg=first node=a"}
		for i := range 1 + maxLogLines + lost { // the first of them is being written
			log.Info(fmt.Sprint(i))
			if i <= maxLogLines {
				want = append(want, fmt.Sprintf("msg=%d node=a", i))
			}
		}
		close(w.gate)
		synctest.Wait()
		want = slices.Insert(want, 3, fmt.Sprintf(`msg="log lines were lost, because the log could not be written" node=a lines=%d`, lost))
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
type panicking struct{ slog.Handler }

func (panicking) Enabled(context.Context, slog.Level) bool { return true }

func (panicking) Handle(context.Context, slog.Record) error { panic("no disk") }

func TestLogHandlerPanics(t *testing.T) {
	Async(slog.New(panicking{slog.DiscardHandler})).Info("x")
}
