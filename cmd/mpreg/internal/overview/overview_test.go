package overview

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/cmd/mpreg/internal/screen"
	"github.com/mpreg/mpreg/internal/diagnosis"
	"github.com/mpreg/mpreg/internal/testkit"
)

// TestOverview has callers whose node does not respond, so their errors are estimated from the calls that ran.
func TestOverview(t *testing.T) {
	gpu := []string{"gpu"}
	offers := []mpreg.FunctionInfo{{Name: "train", Locs: gpu}, {Name: "idle\x1b"}}
	now := time.Date(2026, 1, 1, 3, 0, 0, 0, time.UTC)
	// The calls took from 512 to 1,024 µs.
	counted := func(name string, functions []mpreg.FunctionInfo, calls, failed int64) diagnosis.Node {
		recent := &mpreg.RecentActivity{Seconds: 20, Failed: failed, Took: []int64{10: calls}}
		activity := []mpreg.Activity{{Name: "train", Locs: gpu, Failed: failed, Took: recent.Took, Recent: recent}}
		return diagnosis.Node{
			Member: mpreg.Member{Name: name, State: "alive", Functions: functions},
			Status: mpreg.Status{Cluster: "shop", InFlight: 3, Links: 5}, Activity: activity, Increase: activity, Seconds: 20,
		}
	}
	sample := &diagnosis.Sample{Time: now, Nodes: []diagnosis.Node{
		counted("anna", offers, 400, 80), counted("bert", offers[:1], 1000, 0),
		{Member: mpreg.Member{Name: "carla", State: "dead", Functions: offers, Since: now.Add(-time.Minute)}},
		{Member: mpreg.Member{Name: "dora", State: "alive"}, Failure: "no link", Failures: 2},
	}}
	o := overviewOf(sample, ProblemsOf(sample), "")
	o.Sort("calls")
	want := `shop · 3 alive, 1 dead · 70 calls/s, 4.0 errors/s · 03:00:00

critical: Node carla is dead
  carla died 1 min ago.
warning: Node dora is not responding
  Figures are incomplete: no link
warning: train fails on anna
  Callers see 4.0 errors/s, 6% of its recent calls.

NODE   STATE  REQUESTS  CONNS  CALLS/S  ERRORS/S    P50    P99  CPU  MEMORY
carla  dead          -      -        -         -      -      -    -       -
dora   alive         -      -        -         -      -      -    -       -
bert   alive         2      5       50         0  768µs  1.0ms    -       -
anna   alive         2      5       20       4.0  768µs  1.0ms    -       -

FUNCTION  LOCS  NODES  CALLS/S  ERRORS/S    P50    P99  RUNNING  OLDEST
train     gpu       2       70       4.0  768µs  1.0ms        0       -
idle\x1b  -         1        0         0      -      -        0       -`
	if diff := cmp.Diff(want, screen.PlainPicture(o.Picture(80, 24))); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if o.Sort("errors"); o.Nodes[2].Name != "anna" {
		t.Errorf("by errors: %+v", o.Nodes)
	}
	if low := o.Picture(1, 12); len(low) != 12 || !strings.Contains(screen.PlainPicture(low), "and 3 more") {
		t.Errorf("in 12 rows:\n%s", screen.PlainPicture(low))
	}
}

func TestEffectsFoldBeforeAProblemIsHidden(t *testing.T) {
	for effects, want := range map[int]string{2: "  |   Details.", 8: "  | warning: caller 7 fails\nwarning", 30: "  | 30 effects"} {
		o := &Overview{Problems: []Problem{{Severity: "critical", Title: "get fails", Detail: "Details."}}}
		for i := range effects {
			o.Problems = append(o.Problems, Problem{Severity: "warning", Title: fmt.Sprint("caller ", i, " fails"), Detail: "Details.", Message: "no space", Effect: true})
		}
		o.Problems = append(o.Problems, Problem{Severity: "warning", Title: "A certificate expires", Detail: "Replace it."})
		rows := o.Picture(80, 24)
		if got := screen.PlainPicture(rows); len(rows) > 24 || !strings.Contains(got, want) || !strings.Contains(got, "Replace it.") {
			t.Errorf("with %d effects, want %q and the last problem in 24 rows, but got:\n%s", effects, want, got)
		}
	}
}

// TestSymptomsInJSON checks the keys and kinds on which scripts rely.
func TestSymptomsInJSON(t *testing.T) {
	now := time.Now()
	unroutable := &mpreg.RecentActivity{Seconds: 1, Errors: 3, Faults: 3, Unroutable: 3}
	activity := []mpreg.Activity{
		{Name: "search", Locs: []string{"eu", "s=1"}, Lost: "left", LostNode: "b", LostMS: 5000, Recent: &mpreg.RecentActivity{Seconds: 1}},
		{Name: "x", Errors: 3, Unroutable: 3, Recent: unroutable}, {Name: "y", Errors: 3, Unroutable: 3, Recent: unroutable},
	}
	data, err := json.Marshal(ProblemsOf(&diagnosis.Sample{Time: now, Nodes: []diagnosis.Node{
		{Member: mpreg.Member{Name: "a", State: mpreg.MemberAlive}, Activity: activity, Seconds: 1},
		{Member: mpreg.Member{Name: "c", State: mpreg.MemberDead, Since: now, RecentCrashes: 3}},
		{Member: mpreg.Member{ID: "d", Name: "d", State: mpreg.MemberDead, Since: now}},
	}}))
	testkit.Must(t, err)
	var got []map[string]any
	testkit.Must(t, json.Unmarshal(data, &got))
	want := []map[string]any{{
		"kind": "node_crash_loop", "severity": "critical", "nodes": []any{"c"}, "title": "Node c is in a crash loop",
		"text": "Node c is in a crash loop. c crashed 3 times in the last 10 min.",
	}, {
		"kind": "node", "severity": "critical", "nodes": []any{"d"}, "title": "Node d is dead", "text": "Node d is dead. d died 1.0 s ago.",
	}, {
		"kind": "no_provider", "severity": "warning", "function": "search", "locs": []any{"eu+s=1"}, "title": "search has no provider at eu, s=1",
		"text": "search has no provider at eu, s=1. Last provider: b left 5.0 s ago.",
	}, {
		"kind": "errors", "severity": "warning", "function": "(unknown)", "title": "Calls to unknown functions",
		"text": "Calls to unknown functions. 6.0 calls/s fail. No node has registered x, y.",
	}}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
