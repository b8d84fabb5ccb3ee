package observe

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/mpreg/mpreg/internal/testkit"
)

// logText collects the text that was logged since it was last read.
type logText struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *logText) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *logText) take() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	defer l.text.Reset()
	return l.text.String()
}

// newTestWatchdog returns a watchdog and its log, whose timestamps are relative to now.
func newTestWatchdog() (w *Watchdog, log *logText) {
	log = new(logText)
	start := time.Now()
	return &Watchdog{log: slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{
		ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
			if a.Key == slog.TimeKey {
				return slog.String("at", a.Value.Time().Sub(start).String())
			}
			return a
		},
	}))}, log
}

// advance moves the fake clock and waits for the timers that fire.
func advance(d time.Duration) {
	testkit.Pass(d)
	synctest.Wait()
}

// wantLines checks the lines logged since the last read.
func wantLines(t *testing.T, log *logText, want ...string) {
	t.Helper()
	var got []string
	for line := range strings.Lines(log.take()) {
		got = append(got, strings.TrimSpace(line))
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("log (-want +got):\n%s", diff)
	}
}

// A call that outlives its context by a second is counted, and logged every minute until it
// returns.
func TestWatchdog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, log := newTestWatchdog()
		counts := func(want map[string]int) {
			t.Helper()
			if diff := cmp.Diff(want, w.Count()); diff != "" {
				t.Errorf("count (-want +got):\n%s", diff)
			}
		}
		first := w.Watch("f", "r1")
		advance(999 * time.Millisecond)
		counts(nil)
		wantLines(t, log)
		advance(time.Millisecond)
		counts(map[string]int{"f": 1})
		wantLines(t, log, `at=1s level=WARN msg="function ignores the end of its context" function=f calls=1 request=r1 for=1s`)

		advance(29 * time.Second) // 30 s
		second, other := w.Watch("f", "r2"), w.Watch("g", "r3")
		advance(31 * time.Second) // 61 s
		counts(map[string]int{"f": 2, "g": 1})
		wantLines(t, log,
			`at=31s level=WARN msg="function ignores the end of its context" function=g calls=1 request=r3 for=1s`,
			`at=1m1s level=WARN msg="function ignores the end of its context" function=f calls=2 request=r1 for=1m1s`)
		other()
		counts(map[string]int{"f": 2})
		wantLines(t, log, `at=1m1s level=INFO msg="function returned after its context had ended" function=g calls=1 request=r3 longest=31s`)

		advance(9 * time.Second) // 70 s
		first()
		counts(map[string]int{"f": 1})
		advance(time.Minute) // 130 s
		wantLines(t, log, `at=2m1s level=WARN msg="function ignores the end of its context" function=f calls=1 request=r2 for=1m31s`)
		second()
		counts(nil)
		wantLines(t, log, `at=2m10s level=INFO msg="function returned after its context had ended" function=f calls=2 request=r2 longest=1m40s`)
		advance(time.Hour)
		wantLines(t, log)
		if w.timer != nil || len(w.functions) != 0 {
			t.Errorf("something is left: %v", w.functions)
		}
	})
}

// Calls that return within the grace period are never logged.
func TestWatchdogGracePeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, log := newTestWatchdog()
		for range 100 {
			returned := w.Watch("f", "r")
			advance(900 * time.Millisecond)
			returned()
		}
		advance(time.Hour)
		wantLines(t, log)
	})
}

// A function that is repeatedly late is logged once a minute.
func TestWatchdogLogRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, log := newTestWatchdog()
		for range 100 { // 200 s
			returned := w.Watch("f", "r")
			advance(2 * time.Second)
			returned()
		}
		text := log.take()
		if n := strings.Count(text, "level=WARN"); n != 4 {
			t.Errorf("%d warnings:\n%s", n, text)
		}
		if n := strings.Count(text, "level=INFO"); n != 4 {
			t.Errorf("%d lines about an end:\n%s", n, text)
		}
	})
}

// Nothing is logged after Close.
func TestWatchdogClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, log := newTestWatchdog()
		before := w.Watch("f", "r1")
		advance(500 * time.Millisecond)
		w.Close()
		after := w.Watch("f", "r2")
		advance(time.Minute)
		before()
		after()
		wantLines(t, log)
		if n := w.Count(); n != nil || w.timer != nil {
			t.Errorf("count %v, timer %v", n, w.timer)
		}
		w.Close()
	})
}

// Concurrent calls of one function share a log line.
func TestWatchdogConcurrentCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, log := newTestWatchdog()
		var calls sync.WaitGroup
		for range 100 {
			calls.Go(func() {
				returned := w.Watch("f", "r")
				testkit.Pass(5 * time.Second)
				returned()
			})
		}
		calls.Wait()
		wantLines(t, log,
			`at=1s level=WARN msg="function ignores the end of its context" function=f calls=100 request=r for=1s`,
			`at=5s level=INFO msg="function returned after its context had ended" function=f calls=100 request=r longest=5s`)
	})
}

// Count always matches the running calls that were canceled at least a second ago.
func TestWatchdogModel(t *testing.T) {
	type call struct {
		function string
		since    time.Time
		returned func()
	}
	rapid.Check(t, func(r *rapid.T) {
		steps := rapid.SliceOfN(rapid.IntRange(0, 5), 1, 100).Draw(r, "steps")
		synctest.Test(t, func(*testing.T) {
			w, _ := newTestWatchdog()
			var calls []call
			for i, step := range steps {
				switch {
				case step < 2:
					name := fmt.Sprint("f", i%3)
					calls = append(calls, call{name, time.Now(), w.Watch(name, "r")})
				case step < 3 && len(calls) > 0:
					n := i % len(calls)
					calls[n].returned()
					calls = append(calls[:n], calls[n+1:]...)
				default:
					advance(time.Duration(step) * 300 * time.Millisecond)
				}
				var want map[string]int
				for _, c := range calls {
					if time.Since(c.since) >= time.Second {
						if want == nil {
							want = make(map[string]int)
						}
						want[c.function]++
					}
				}
				if diff := cmp.Diff(want, w.Count()); diff != "" {
					r.Fatalf("after step %d (-want +got):\n%s", i, diff)
				}
			}
			for _, c := range calls {
				c.returned()
			}
			advance(2 * time.Minute)
			if w.timer != nil || len(w.functions) != 0 {
				r.Fatalf("something is left: %v", w.functions)
			}
		})
	})
}
