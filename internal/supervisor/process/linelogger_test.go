package process

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg/internal/testkit"
)

// recorder keeps each message with the time since start.
type recorder struct {
	slog.Handler
	start time.Time
	lines []string
}

func (*recorder) Enabled(context.Context, slog.Level) bool { return true }

func (r *recorder) Handle(_ context.Context, record slog.Record) error {
	line := time.Since(r.start).String() + " " + record.Message
	for attr := range record.Attrs {
		line += " " + attr.String()
	}
	r.lines = append(r.lines, line)
	return nil
}

func TestLineLogger(t *testing.T) {
	const step = 300 * time.Millisecond // after each write
	long := strings.Repeat("x", maxLineBytes-1)
	for name, test := range map[string]struct{ writes, want []string }{
		"lines in pieces": {
			[]string{"a\r", "\n\nb", "c\nd", "", "", "e\n"},
			[]string{"300ms a", "600ms bc", "1.5s de"},
		},
		"no newline while it runs": {
			[]string{"loading", ".", ".", ".", "done\n"},
			[]string{"1s loading...", "1.2s done"},
		},
		"no newline at the end": {[]string{"a\nb"}, []string{"0s a", "300ms b"}},
		"a progress bar": {
			[]string{"\r0%", "\r1%", "\r2%", "\r3%", "\r4%", "\r5%", "\r6%", "\r7%\n"},
			[]string{"300ms 0%", "1.3s 4%", "2.1s 7%"},
		},
		"a progress bar that stalls": {
			[]string{"0%\r1%\r2%\r", "", "", "", ""},
			[]string{"0s 0%", "1s 2%"},
		},
		"a stack trace in pieces": {
			[]string{"Error: x\n", "  at f\n", "  at g\n", "", "", ""},
			[]string{"1.6s Error: x stack=  at f\n  at g"},
		},
		"a character at the limit": {[]string{long + "é\n"}, []string{"0s " + long[:maxLineBytes-3], "0s xxé"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				log := &recorder{start: time.Now()}
				w := newLineLogger()
				w.start(slog.New(log))
				for _, text := range test.writes {
					_, _ = w.Write([]byte(text))
					testkit.Pass(step)
				}
				w.close()
				if diff := cmp.Diff(test.want, log.lines); diff != "" {
					t.Errorf("(-want +got):\n%s", diff)
				}
			})
		})
	}
}

// TestLastLine checks which line is kept as the likely cause of an exit, and that its time is that of its write.
func TestLastLine(t *testing.T) {
	for output, want := range map[string]string{
		"Traceback:\n  File \"w.py\"\nKeyError: 'a'\n":                            "KeyError: 'a'",
		"^\n\nError: boom\n    at f {\n  code: 'X'\n}\n\nNode.js v18.1.0\n":       "Error: boom",
		"\x1b[1m\x1b[31merror\x1b[0m: boom\n\x1b[0m\x1b[31m   ^\x1b[0m\n":         "error: boom",
		"error: Uncaught TypeError: boom\ncfg.port;\n    ^\n\nStack backtrace:\n": "error: Uncaught TypeError: boom",
		"no newline": "no newline",
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newLineLogger()
			w.start(slog.New(slog.DiscardHandler))
			written := time.Now()
			_, _ = w.Write([]byte(output))
			testkit.Pass(time.Minute)
			if got := w.close(); got.text != want || !got.at.Equal(written) {
				t.Errorf("got %+v, want %q at %v", got, want, written)
			}
		})
	}
}
