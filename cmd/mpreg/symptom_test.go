package main

import (
	"encoding/json"
	"errors"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/diagnosis"
)

// TestSymptomsInJSON checks the keys and kinds on which scripts rely.
func TestSymptomsInJSON(t *testing.T) {
	now := time.Now()
	activity := []mpreg.Activity{
		{Name: "search", Locs: []string{"eu", "s=1"}, Lost: "left", LostNode: "b", LostMS: 5000},
		{Name: "x", Errors: 1, Unroutable: 1}, {Name: "y", Errors: 1, Unroutable: 1},
	}
	data, err := json.Marshal(symptomsOf(&diagnosis.Sample{Time: now, Nodes: []diagnosis.Node{
		{Member: mpreg.Member{Name: "a", State: mpreg.MemberAlive}, Activity: activity, Increase: activity, Seconds: 1},
		{Member: mpreg.Member{Name: "c", State: mpreg.MemberDead, Since: now, RecentCrashes: 3}},
	}}))
	must(t, err)
	var got []map[string]any
	must(t, json.Unmarshal(data, &got))
	want := []map[string]any{{
		"kind": "node_crash_loop", "severity": "critical", "nodes": []any{"c"}, "title": "Node c is in a crash loop",
		"text": "Node c is in a crash loop. c crashed 3 times in the last 10 min.",
	}, {
		"kind": "node", "severity": "critical", "nodes": []any{"c"}, "title": "Node c is dead", "text": "Node c is dead. c died 1.0 s ago.",
	}, {
		"kind": "no_provider", "severity": "warning", "function": "search", "locs": []any{"eu+s=1"}, "title": "search has no provider at eu, s=1",
		"text": "search has no provider at eu, s=1. Last provider: b left 5.0 s ago.",
	}, {
		"kind": "errors", "severity": "warning", "function": "(unknown)", "title": "Calls to unknown functions",
		"text": "Calls to unknown functions. 2.0 calls/s fail. No node has registered x, y.",
	}}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// TestDoctorListsProblems checks that the cluster's problems are no failure of a check.
func TestDoctorListsProblems(t *testing.T) {
	t.Parallel()
	url := startNode(t, func(register func(string, any, ...string)) {
		register("pay", func() error { return errors.New("card\x1b refused") })
	})
	doctor := func(pattern string) {
		t.Helper()
		if got := execute(t.Context(), "", "doctor", "--url", url); got.status != exitOK || !regexp.MustCompile(pattern).MatchString(got.out) {
			t.Errorf("%+v, want a match for %s", got, pattern)
		}
	}
	doctor(`ok +cluster +no problems found\n$`)
	execute(t.Context(), "", "call", "--url", url, "pay")
	doctor(`warn +cluster +recent: pay had errors\n +The latest was .*\n +card\\x1b refused\n$`)
	if got := execute(t.Context(), "", "doctor", "--url", url, "--fail-on", "warning"); got.status != exitOK {
		t.Errorf("an earlier error fails a script: %+v", got)
	}
}

func TestDoctorFailsOnProblems(t *testing.T) {
	for severity, want := range map[string]string{"critical": "critical warning", "warning": "warning", "recent": ""} {
		var got []string
		for _, level := range []string{"checks", "critical", "warning"} {
			if (&doctorCommand{FailOn: level}).failsOn(&checkup{Problems: []symptom{{Severity: severity}}}) {
				got = append(got, level)
			}
		}
		if strings.Join(got, " ") != want {
			t.Errorf("a problem of severity %s fails with --fail-on %q, want %q", severity, got, want)
		}
	}
}
