package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg/internal/testkit"
)

// A script says how a test behaves.
type script struct {
	name    string
	seconds []int // of its runs; the last one repeats
	reaches string
	fails   func(fault, run int) bool // run counts the runs with that fault, from 1
}

func failsWith(faults ...int) func(int, int) bool {
	return func(fault, _ int) bool { return slices.Contains(faults, fault) }
}

// A rehearsal is a trial of scripted tests, in fake time.
type rehearsal struct {
	outcomes string
	runs     map[int]string // the initials of the tests that ran with each fault
	notes    string
}

func rehearse(t *testing.T, budget time.Duration, faultCount int, scripts ...script) (r rehearsal) {
	t.Helper()
	var tests []*test
	for _, s := range scripts {
		tests = append(tests, &test{binary: &binary{pkg: &pkg{ImportPath: "p"}}, name: s.name})
	}
	var faults []*fault
	for i := range faultCount {
		faults = append(faults, &fault{id: i + 1})
	}
	r.runs = make(map[int]string)
	tr := &trial{jobs: 1, timeout: time.Hour, budget: budget}
	tr.notef = func(format string, args ...any) { r.notes += fmt.Sprintf(format+"\n", args...) }
	tr.run = func(_ context.Context, running *test, fault int, timeout time.Duration) (result, error) {
		s := &scripts[slices.Index(tests, running)]
		r.runs[fault] += s.name[:1]
		out := result{duration: time.Duration(s.seconds[0]) * time.Second, reached: s.reaches}
		if len(s.seconds) > 1 {
			s.seconds = s.seconds[1:]
		}
		testkit.Pass(min(out.duration, timeout))
		if out.duration >= timeout {
			out.failure = errTimeout
		} else if s.fails(fault, strings.Count(r.runs[fault], s.name[:1])) {
			out.failure = errors.New("exit status 1")
		}
		return out, nil
	}
	synctest.Test(t, func(t *testing.T) {
		passing, err := tr.measure(t.Context(), tests)
		testkit.Must(t, err)
		testkit.Must(t, tr.plant(t.Context(), faults, passing))
	})
	for _, f := range faults {
		r.outcomes = strings.TrimSpace(r.outcomes + " " + f.outcome.String())
	}
	return r
}

func TestOnlyAffectedTestsRunCheapestFirst(t *testing.T) {
	r := rehearse(t, 0, 5,
		script{"slow", []int{60}, "1 2 3 4", failsWith(1, 2, 4)},
		script{"quick", []int{1}, "1 2 3", failsWith(1)})
	if want := "caught caught survived caught unreached"; r.outcomes != want {
		t.Errorf("got the outcomes %q, want %q", r.outcomes, want)
	}
	for fault, want := range map[int]string{1: "qq", 2: "qss", 3: "qs", 4: "ss", 5: ""} {
		if r.runs[fault] != want {
			t.Errorf("fault %d ran the tests %q, want %q", fault, r.runs[fault], want)
		}
	}
}

func TestUnreliableTestsCatchNothing(t *testing.T) {
	for _, c := range []struct {
		name          string
		fails         func(fault, run int) bool
		outcome, note string
	}{
		{"broken", func(int, int) bool { return true }, "unreached", "ignoring broken of p"},
		{"flaky", func(fault, run int) bool { return fault != 0 && run == 1 }, "survived", "flaky of p failed only once"},
		{"single-use", func(fault, run int) bool { return fault != 0 || run > 1 }, "untried", "single-use of p now fails without a fault"},
	} {
		if r := rehearse(t, 0, 1, script{c.name, []int{1}, "1", c.fails}); r.outcomes != c.outcome || !strings.Contains(r.notes, c.note) {
			t.Errorf("a %s test: got %s and the notes %q, want %s and %q", c.name, r.outcomes, r.notes, c.outcome, c.note)
		}
	}
}

func TestOnlyAHangCountsAsATimeout(t *testing.T) {
	for want, seconds := range map[string][]int{
		"survived": {1, 20},           // the machine has become slow
		"caught":   {1, 20, 1, 20, 1}, // the test is slow only with the fault
	} {
		if r := rehearse(t, 0, 1, script{"only", seconds, "1", failsWith()}); r.outcomes != want {
			t.Errorf("runs of %d seconds: got %s, want %s", seconds, r.outcomes, want)
		}
	}
}

func TestBudgetLeavesFaultsUntried(t *testing.T) {
	r := rehearse(t, 25*time.Second, 5, script{"only", []int{10}, "1 2 3 4 5", failsWith()})
	if strings.Count(r.outcomes, "survived") != 3 || strings.Count(r.outcomes, "untried") != 2 {
		t.Errorf("got %q, want three survivors and two untried faults", r.outcomes)
	}
}

func TestForEachStopsAtTheFirstError(t *testing.T) {
	failure := errors.New("cannot start")
	calls := 0
	err := forEach(t.Context(), 1, []error{nil, failure, nil}, func(_ context.Context, err error) error {
		calls++
		return err
	})
	if err != failure || calls != 2 {
		t.Errorf("got %v after %d calls, want %v after 2", err, calls, failure)
	}
}
