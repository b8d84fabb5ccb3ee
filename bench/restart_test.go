package main

import (
	"errors"
	"strings"
	"testing"
	"time"
)

func TestRollingRestartLosesNoRequest(t *testing.T) {
	j, err := rollingRestart{rounds: 1, callers: 4}.run(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if lost := j.failed + j.refused; lost > 0 {
		t.Errorf("lost %d of %d requests, the first with: %v", lost, lost+len(j.served), j.why)
	}
}

func TestRollingRestartTableShowsLosses(t *testing.T) {
	j := &journal{served: make([]time.Duration, 998), failed: 2, why: errors.New("502 Bad Gateway")}
	got := rollingRestart{rounds: 3}.table(j)
	if got, want := strings.Join(got.rows[0][:4], "|"), "rolling restart|18|1,000|2"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if !strings.Contains(got.note, "502 Bad Gateway") {
		t.Errorf("the note %q lacks the error", got.note)
	}
}
