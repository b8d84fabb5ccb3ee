package process

import (
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
)

func TestTracebackIsOneRecord(t *testing.T) {
	const python = pythonHeader + "\n  File \"w.py\", line 1, in f\n    g()\nKeyError: 'a'"
	frame := " " + strings.Repeat("x", maxLineBytes/2)
	for name, records := range map[string][]string{
		"uncaught in Python": {"before", python, python, "after"},
		"chained":            {python + "\nThe above exception was the direct cause of the following exception:\n" + python, "after"},
		"exception group":    {"  + Exception Group Traceback (most recent call last):\n  | ExceptionGroup: g\n  +-+---", "after"},
		"Python SDK": {
			"ERROR:mpreg:mpreg: function 'f' failed\n  " + pythonHeader + "\n    File \"w.py\"\n  ValueError: two\n  lines",
			"mpreg: function 'f' failed\n" + python,
			"mpreg: function 'f' failed: the result is too large",
			"after",
		},
		"JavaScript SDK":         {"mpreg: function \"f\" failed: TypeError: x\n    at f (w.mjs:1:1)", "after"},
		"uncaught in JavaScript": {"Error: boom\n    at f {\n  code: 'X'\n}", "Node.js v18.1.0"},
		"uncaught in Deno":       {"before", "error: Uncaught Error: boom\nthrow new Error();\n      ^\n    at file:///w.mjs:1:7"},
		"other indented output":  {"table:", "  row", "}"},
		"too long":               {"Error: x\n" + frame, frame},
	} {
		for _, size := range []int{1, 1 << 20} {
			synctest.Test(t, func(t *testing.T) {
				log := &recorder{start: time.Now()}
				w := newLineLogger()
				w.start(slog.New(log))
				for chunk := range slices.Chunk([]byte(strings.Join(records, "\n\n")+"\n"), size) {
					_, _ = w.Write(chunk)
				}
				w.close()
				var want []string
				for _, record := range records {
					want = append(want, "0s "+strings.Replace(record, "\n", " stack=", 1))
				}
				if diff := cmp.Diff(want, log.lines); diff != "" {
					t.Errorf("%s in writes of %d bytes (-want +got):\n%s", name, size, diff)
				}
			})
		}
	}
}
