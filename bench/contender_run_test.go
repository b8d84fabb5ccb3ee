package main

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"
)

// TestSmallCallsDuringLargeCall: the large operation ends only after small ones were made, and its
// end stops the small ones.
func TestSmallCallsDuringLargeCall(t *testing.T) {
	boom := errors.New("boom")
	for _, failure := range []error{nil, boom} {
		enough := make(chan struct{})
		n := 0
		small := func(context.Context) error {
			if n++; n == 5 {
				close(enough)
			}
			return nil
		}
		s, err := during(t.Context(), []operation{small}, func(context.Context) error { <-enough; return failure })
		if !errors.Is(err, failure) {
			t.Errorf("got %v, want %v", err, failure)
		}
		if err == nil && (s.Calls < 5 || s.Transfer <= 0) {
			t.Errorf("%d small calls in %v", s.Calls, s.Transfer)
		}
	}
}

func TestTaskUnknownOperation(t *testing.T) {
	small := map[string]sized{"small": func(int) operation { return nil }}
	c := connections{open: []client{{operations: small}}}
	for _, row := range []task{{Operation: "other"}, {Operation: "small", Beside: "other"}} {
		if _, err := c.run(t.Context(), row); err == nil || !strings.Contains(err.Error(), `"other"`) {
			t.Errorf("%v: got %v, want the text %s", row, err, `"other"`)
		}
	}
}

// TestProcessFails: an error in a process is that of the caller, and names the
// process.
func TestProcessFails(t *testing.T) {
	if _, err := startProcess(t.Context(), localhost, part{Section: "echo", Contender: "nothing"}); err == nil ||
		err.Error() != "echo/nothing, server 1: unknown contender" {
		t.Errorf("got %v", err)
	}
	p, err := startProcess(t.Context(), localhost, part{Section: "echo", Contender: netRPC.name})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := p.ask(order{Task: &task{Operation: "x"}}); err == nil || !strings.Contains(err.Error(), "server 1: unknown operation") {
		t.Errorf("got %v, want the text %q", err, "server 1: unknown operation")
	}
	if err := p.Close(); err != nil {
		t.Error(err)
	}
	if _, err := p.ask(order{}); err == nil {
		t.Error("a process that has ended answered")
	}
}

func TestSeriesRatio(t *testing.T) {
	of := func(list ...time.Duration) (s series) {
		for _, p50 := range list {
			s = append(s, sample{P50: p50})
		}
		return s
	}
	// The machine was slow in the second round, for both.
	if got, want := of(10, 300, 24).to(of(10, 100, 12), p50), "2.00 ×"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	for _, base := range []series{nil, of(0, 0)} {
		if got := of(1, 2).to(base, p50); got != none {
			t.Errorf("to %v: got %s, want %s", base, got, none)
		}
	}
}

func TestPeakOf(t *testing.T) {
	for _, row := range []struct {
		status string
		want   uint64
	}{
		{"Name:\tbench\nVmPeak:\t 9 kB\nVmHWM:\t    12 kB\nVmRSS:\t 3 kB\n", 12 << 10},
		{"Name:\tbench\n", 0},
		{"", 0},
	} {
		if got := peakOf(row.status); got != row.want {
			t.Errorf("%q: got %d, want %d", row.status, got, row.want)
		}
	}
}

func TestLongRounds(t *testing.T) {
	s := settings{rounds: 4, span: time.Second}
	if got := s.of(section{}); got != s {
		t.Errorf("got %+v, want %+v", got, s)
	}
	if got := s.of(section{}.inLongRounds()); got.rounds != 2 || got.span != 3*time.Second {
		t.Errorf("got %d rounds of %v, want 2 of 3s", got.rounds, got.span)
	}
}
