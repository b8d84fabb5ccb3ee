package main

import (
	"io"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/cmd/mpreg/internal/screen"
	"github.com/mpreg/mpreg/internal/diagnosis"
	"github.com/mpreg/mpreg/internal/diagnosis/survey"
)

// TestOverview has released nodes, which report only the calls that they ran.
func TestOverview(t *testing.T) {
	gpu := []string{"gpu"}
	offers := []mpreg.FunctionInfo{{Name: "train", Locs: gpu}, {Name: "idle\x1b"}}
	now := time.Date(2026, 1, 1, 3, 0, 0, 0, time.UTC)
	// The calls took from 512 to 1,024 µs.
	counted := func(name string, functions []mpreg.FunctionInfo, calls, failed int64) diagnosis.Node {
		activity := []mpreg.Activity{{Name: "train", Locs: gpu, Failed: failed, Took: []int64{10: calls}}}
		return diagnosis.Node{
			Member: mpreg.Member{Name: name, State: "alive", Functions: functions},
			Status: mpreg.Status{Cluster: "shop", InFlight: 3, Links: 5}, Activity: activity, Increase: activity, Seconds: 2,
		}
	}
	sample := &diagnosis.Sample{Time: now, Nodes: []diagnosis.Node{
		counted("anna", offers, 40, 8), counted("bert", offers[:1], 100, 0),
		{Member: mpreg.Member{Name: "carla", State: "dead", Functions: offers, Since: now.Add(-time.Minute)}},
		{Member: mpreg.Member{Name: "dora", State: "alive"}, Failure: "no link", Failures: 2},
	}}
	o := overviewOf(sample, symptomsOf(sample), "")
	o.sort("calls")
	want := `shop · 3 alive, 1 dead · 70 calls/s, 4.0 errors/s · 03:00:00

critical: Node carla is dead
  carla died 1 min ago.
warning: Node dora is not responding
  Figures are incomplete: no link
warning: train fails at gpu on anna
  20% of the calls there fail. Callers see 4.0 errors/s, 6% of all its calls.

NODE   STATE  REQUESTS  CONNS  CALLS/S  ERRORS/S    P50    P99  CPU  MEMORY
carla  dead          -      -        -         -      -      -    -       -
dora   alive         -      -        -         -      -      -    -       -
bert   alive         2      5       50         0  768µs  1.0ms    -       -
anna   alive         2      5       20       4.0  768µs  1.0ms    -       -

FUNCTION  LOCS  NODES  CALLS/S  ERRORS/S    P50    P99  RUNNING  OLDEST
train     gpu       2       70       4.0  768µs  1.0ms        0       -
idle\x1b  -         1        0         0      -      -        0       -`
	if diff := cmp.Diff(want, screen.PlainPicture(o.picture(80, 24))); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if o.sort("errors"); o.Nodes[2].Name != "anna" {
		t.Errorf("by errors: %+v", o.Nodes)
	}
	if low := o.picture(1, 12); len(low) != 12 || !strings.Contains(screen.PlainPicture(low), "and 3 more") {
		t.Errorf("in 12 rows:\n%s", screen.PlainPicture(low))
	}
}

func TestTop(t *testing.T) {
	url := startNode(t, func(register func(string, any, ...string)) { register("work", func() {}, "gpu") })
	client := mpreg.NewClient(url, mpreg.WithLogger(slog.New(slog.DiscardHandler)))
	defer client.Close()
	s := &survey.Survey{Client: client}
	for calls := range int64(4) {
		for range calls {
			_, err := client.Call(t.Context(), "work")
			must(t, err)
		}
		o, err := look(t.Context(), s)
		if err != nil || len(o.Functions) != 1 || o.Functions[0].sum.Took.Count() != calls {
			t.Fatalf("after %d more calls: %+v, %v", calls, o, err)
		}
	}
	if o := decoded[overview](t, "top", "--url", url, "-c", "1", "-i", "1ms"); o.Nodes[0].Name != "node-1" || o.Functions[0].Nodes != 1 {
		t.Errorf("in JSON: %+v", o)
	}
	expect(t, exitNotExecuted, "node-2", "top", "--url", url, "--node", "node-2")
	expect(t, exitOK, "gpu   node-1", "top", "work", "--url", url, "-c", "1", "-i", "1ms")
	expect(t, exitNotExecuted, `no node provides function "rest"`, "top", "rest", "--url", url)

	var drawn strings.Builder
	status := run(t.Context(), []string{"top", "--url", url}, stdio{in: strings.NewReader("xeq"), err: io.Discard, outDisplay: displayIn(&drawn)})
	if text := drawn.String(); status != exitOK || !strings.HasPrefix(text, screen.EnterScreen) || !strings.Contains(text, "sorted by errors") || !strings.HasSuffix(text, screen.LeaveScreen) {
		t.Errorf("on a terminal: status %d, %q", status, text)
	}
}
