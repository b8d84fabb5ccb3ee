package main

import (
	"errors"
	"regexp"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/cmd/mpreg/internal/overview"
	"github.com/mpreg/mpreg/internal/testkit"
)

// TestDoctorListsProblems checks that the cluster's problems are no failure of a check.
func TestDoctorListsProblems(t *testing.T) {
	testkit.Slow(t)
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
	doctor(`note +cluster +recent: pay had errors\n +The latest was .*\n +card\\x1b refused\n$`)
	if got := execute(t.Context(), "", "doctor", "--url", url, "--fail-on", "warning"); got.status != exitOK {
		t.Errorf("an earlier error fails a script: %+v", got)
	}
}

func TestDoctorFailsOnProblems(t *testing.T) {
	for severity, want := range map[string]string{"critical": "critical warning", "warning": "warning", "recent": ""} {
		var got []string
		for _, level := range []string{"checks", "critical", "warning"} {
			if (&doctorCommand{FailOn: level}).failsOn(&checkup{Problems: []overview.Problem{{Severity: severity}}}) {
				got = append(got, level)
			}
		}
		if strings.Join(got, " ") != want {
			t.Errorf("a problem of severity %s fails with --fail-on %q, want %q", severity, got, want)
		}
	}
}

func TestDoctorFindsSeparateClusters(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	empty := func(func(string, any, ...string)) {}
	first, second := startNode(t, empty), startNode(t, empty)
	for url, separate := range map[string]bool{first: false, second: true} {
		got := execute(t.Context(), "", "doctor", "--url", first+","+url)
		if got.status != exitOK || strings.Contains(got.out, url+" is not in the cluster of "+first) != separate {
			t.Errorf("%+v, want separate clusters: %v", got, separate)
		}
		if strings.Contains(got.out, "two separate clusters have the ID") != separate {
			t.Errorf("%+v, want a warning about the shared ID: %v", got, separate)
		}
	}
}
