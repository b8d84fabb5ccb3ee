package main

import (
	"io"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg"
)

// TestOverview has released nodes, which report only the calls that they ran.
func TestOverview(t *testing.T) {
	gpu := []string{"gpu"}
	offers := []offer{{Name: "train", Locs: gpu}, {Name: "idle\x1b"}}
	members := []member{
		{ID: "1", Name: "anna", State: "alive", Functions: offers}, {ID: "2", Name: "bert", State: "alive", Functions: offers[:1]},
		{ID: "3", Name: "carla", State: "dead", Functions: offers}, {ID: "4", Name: "dora", State: "alive"},
	}
	start := time.Date(2026, 1, 1, 3, 0, 0, 0, time.UTC)
	// The calls took from 512 to 1,024 µs.
	counted := func(after time.Duration, calls, failed int64) reading {
		return reading{at: start.Add(after), status: status{Cluster: "shop", InFlight: 3, Links: 5},
			activity: []mpreg.Activity{{Name: "train", Locs: gpu, Failed: failed, Took: []int64{10: calls}}}}
	}
	var s survey
	if o := s.compare(members, []reading{counted(0, 1000, 7), counted(0, 500, 0), {}, {}}); o.Calls != 0 {
		t.Errorf("%v calls a second at the first look", o.Calls)
	}
	s.compare(members, make([]reading, len(members))) // no node answers
	o := s.compare(members, []reading{
		counted(2*time.Second, 1040, 10), counted(2*time.Second, 100, 0), // bert has offered the function anew
		{}, {err: mpreg.Errorf(mpreg.Unavailable, "no link")},
	})
	o.Time = start
	o.sort("calls")
	want := `shop · 3 alive, 1 dead · 70 calls/s, 1.5 errors/s · 03:00:00

train at gpu on anna: 1.5 errors/s
node carla: dead
node dora: no link

NODE   STATE  REQUESTS  CONNS  CALLS/S  ERRORS/S    P50    P99  CPU  MEMORY
carla  dead          -      -        -         -      -      -    -       -
dora   alive         -      -        -         -      -      -    -       -
bert   alive         2      5       50         0  768µs  1.0ms    -       -
anna   alive         2      5       20       1.5  768µs  1.0ms    -       -

FUNCTION  LOCS  NODES  CALLS/S  ERRORS/S    P50    P99  RUNNING  OLDEST
train     gpu       2       70       1.5  768µs  1.0ms        0       -
idle\x1b  -         1        0         0      -      -        0       -`
	if diff := cmp.Diff(want, plainPicture(o.picture(80, 24))); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if o.sort("errors"); o.Nodes[2].Name != "anna" {
		t.Errorf("by errors: %+v", o.Nodes)
	}
	if low := o.picture(1, 12); len(low) != 12 || !strings.Contains(plainPicture(low), "and 3 more") {
		t.Errorf("in 12 rows:\n%s", plainPicture(low))
	}
}

func TestTop(t *testing.T) {
	url := startNode(t, func(register func(string, any, ...string)) { register("work", func() {}, "gpu") })
	client := mpreg.NewClient(url, mpreg.WithLogger(slog.New(slog.DiscardHandler)))
	defer client.Close()
	s := survey{client: client}
	for calls := range int64(4) {
		for range calls {
			_, err := client.Call(t.Context(), "work")
			must(t, err)
		}
		o, err := s.look(t.Context())
		if err != nil || len(o.Functions) != 1 || sum(o.Functions[0].took.counts) != calls {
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
	if text := drawn.String(); status != exitOK || !strings.HasPrefix(text, enterScreen) || !strings.Contains(text, "sorted by errors") || !strings.HasSuffix(text, leaveScreen) {
		t.Errorf("on a terminal: status %d, %q", status, text)
	}
}
