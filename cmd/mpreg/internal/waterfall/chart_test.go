package waterfall

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/cmd/mpreg/internal/screen"
)

func TestWaterfall(t *testing.T) {
	var w Chart
	at := func(ms int) time.Time { return time.UnixMilli(int64(ms)) }
	note := func(name string, kind mpreg.EventKind, from, to int) {
		w.Note(mpreg.Event{Kind: kind, Command: name, Function: "f", NodeID: "1", Time: at(to), Duration: at(to).Sub(at(from)), Bytes: 2048})
	}
	w.Name(map[string]string{"1": "anna"})
	note("load", mpreg.CommandStarted, 0, 0)
	note("load", mpreg.CommandFinished, 0, 100)
	note("train", mpreg.CommandStarted, 100, 100)
	note("check", mpreg.CommandFailed, 200, 201)
	want := `COMMAND  FUNCTION  NODE                                     TIME   RESULT
load     f         anna  ▆▆▆▆▆▆▆▆                          100ms  2.0 KiB
train    f         anna          ▆▆▆▆▆▆▆▆▆▆▆▆▆▆▆▆▆▆▆▆▆▆▆▆  300ms  running
check    f         anna                  ▆                 1.0ms   failed
400ms: 1 finished, 1 failed, 1 running`
	if diff := cmp.Diff(want, screen.PlainPicture(w.picture(at(400), 80, 24))); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	w.End(at(201))
	if got := screen.PlainPicture(w.picture(at(400), 1, 3)); !strings.Contains(got, "\ncheck ") || !strings.HasSuffix(got, "\n201ms: 1 finished, 1 failed, 1 canceled, 2 not shown") {
		t.Errorf("after the end, in three rows:\n%s", got)
	}
}

// TestWaterfallOfWideFanOut checks that the state stays bounded, and that the picture still counts every
// element and shows the notable ones.
func TestWaterfallOfWideFanOut(t *testing.T) {
	var w Chart
	note := func(name string, kind mpreg.EventKind, from, took int) {
		start, d := time.UnixMilli(int64(from)), time.Duration(took)*time.Millisecond
		w.Note(mpreg.Event{Kind: mpreg.CommandStarted, Command: name, Function: "f", Time: start})
		w.Note(mpreg.Event{Kind: kind, Command: name, Function: "f", Time: start.Add(d), Duration: d})
	}
	note("first", mpreg.CommandFinished, 0, 0)
	note("running", mpreg.CommandStarted, 1000, 0)
	note("slow", mpreg.CommandFinished, 2000, 500)
	note("broken", mpreg.CommandFailed, 3000, 0)
	for i := range 100_000 {
		note("m["+strconv.Itoa(i)+"]", mpreg.CommandFinished, 4000+i/10, 1)
		if len(w.latest) > 2*keptCommands+1 || len(w.index) != len(w.latest) {
			t.Fatalf("%d events and %d names after element %d", len(w.latest), len(w.index), i)
		}
	}
	var got []string
	lines := strings.Split(screen.PlainPicture(w.picture(time.UnixMilli(5000), 80, 5)), "\n")
	for _, line := range lines[1:4] {
		got = append(got, strings.Fields(line)[0])
	}
	want := []string{"running", "slow", "broken", "14s: 100002 finished, 1 failed, 1 running, 100001 not shown"}
	if diff := cmp.Diff(want, append(got, lines[4:]...)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestChartNamesPredecessors(t *testing.T) {
	w := Chart{After: map[string][]string{"read": {"write"}}}
	now := time.Now()
	for _, name := range []string{"write", "read", "read[3]"} {
		w.Note(mpreg.Event{Kind: mpreg.CommandFinished, Command: name, Time: now})
	}
	got := screen.PlainPicture(w.picture(now, 120, 10))
	if strings.Count(got, "(after write)") != 2 {
		t.Errorf("got\n%s\nwant read and its element after write", got)
	}
}
