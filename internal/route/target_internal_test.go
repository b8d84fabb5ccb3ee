package route

import (
	"reflect"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// TestTargetIsACacheLine guards the main cost of a choice: the CPU cache misses on two of
// many targets.
func TestTargetIsACacheLine(t *testing.T) {
	if size := reflect.TypeFor[Target[func()]]().Size(); size > 64 {
		t.Errorf("a target takes %d bytes", size)
	}
}

const (
	ms     = time.Millisecond
	second = int64(time.Second)
)

func TestAverage(t *testing.T) {
	type call struct {
		at      int64
		took    time.Duration
		verdict Outcome
	}
	for _, row := range []struct {
		name  string
		calls []call
		want  time.Duration
	}{
		{"nothing", nil, 0},
		{"the first", []call{{1, 8 * ms, Success}}, 8 * ms},
		{"an eighth", []call{{1, 8 * ms, Success}, {2, 16 * ms, Success}}, 9 * ms},
		{"half after half a second", []call{{1, 8 * ms, Success}, {1 + second/2, 16 * ms, Success}}, 12 * ms},
		{"all after a second", []call{{1, time.Hour, Success}, {1 + second, 20 * ms, Success}}, 20 * ms},
		{"canceled after expiry", []call{{1, time.Hour, Success}, {2 + expireAfter, 7 * ms, Canceled}}, 7 * ms},
		{"inconclusive before expiry", []call{{1, time.Hour, Success}, {expireAfter, 1, Inconclusive}}, time.Hour},
		{"inconclusive after expiry", []call{{1, time.Hour, Success}, {2 + expireAfter, 1, Inconclusive}}, 0},
		{"a function's own failure", []call{{1, 8 * ms, Success}, {2, 1, CallError}}, 8 * ms},
		{"a function that only fails", []call{{1, 1, CallError}}, 0},
		{"a caller's fault", []call{{1, 1, Inconclusive}}, 0},
		{"given up sooner than others end", []call{{1, 8 * ms, Success}, {2, 7 * ms, Canceled}}, 8 * ms},
		{"given up later", []call{{1, 8 * ms, Success}, {2, 16 * ms, Canceled}}, 9 * ms},
		{"given up at first", []call{{1, 7 * ms, Canceled}}, 7 * ms},
		{"full", []call{{1, 8 * ms, Success}, {2, 1, Overloaded}}, 16 * ms},
		{"a fault at once", []call{{1, 1, TargetFault}}, minFailureLatency},
		{"two", []call{{1, 1, TargetFault}, {2, 1, TargetFault}}, 2 * minFailureLatency},
		{"a slow fault", []call{{1, 1, TargetFault}, {2, time.Second, TargetFault}}, time.Second},
		{"a very slow one", []call{{1, time.Hour, TargetFault}}, maxPenaltyLatency},
	} {
		var h Health
		for _, c := range row.calls {
			h.Record(c.at, c.took, c.verdict, false)
		}
		if got := time.Duration(h.latency.Load()); got != row.want {
			t.Errorf("%s: got %v, want %v", row.name, got, row.want)
		}
	}
}

// recordFaults makes a target fail n times at a moment.
func recordFaults(h *Health, now int64, n int) {
	for range n {
		h.Record(now, ms, TargetFault, false)
	}
}

func TestEjection(t *testing.T) {
	var h Health
	recordFaults(&h, 1, ejectAfter-1)
	h.Record(1, ms, Success, false)
	recordFaults(&h, 1, ejectAfter-1)
	if h.ejectedUntil.Load() != 0 {
		t.Fatal("ejected for failures that are not in a row")
	}
	recordFaults(&h, 1, 1)
	until := h.ejectedUntil.Load()
	if d := time.Duration(until - 1); d < minEjection*3/4 || d > minEjection*5/4 {
		t.Fatalf("ejected for %v", d)
	}
	recordFaults(&h, 2, 10) // these calls were in flight at the ejection
	if h.ejectedUntil.Load() != until {
		t.Error("what was under way when it was ejected counts too")
	}
	if h.tryProbe(until - 1) {
		t.Error("a probe before its time")
	}
	if !h.tryProbe(until) || h.tryProbe(until) || h.tryProbe(until+second) {
		t.Error("not one probe at a time")
	}
	if !h.tryProbe(until + int64(maxEjection)) {
		t.Error("a probe that never ends keeps others away for ever")
	}
}

// TestEjectedReturns: an ejected target comes back after some successes in a row, and a
// failure makes it wait for longer.
func TestEjectedReturns(t *testing.T) {
	var h Health
	now := int64(1)
	recordFaults(&h, now, ejectAfter)
	probe := func(v Outcome, took time.Duration) {
		t.Helper()
		now = max(now, h.ejectedUntil.Load())
		if !h.tryProbe(now) {
			t.Fatal("no probe when it is due")
		}
		h.Record(now, took, v, true)
	}
	for times, seconds := range []int64{2, 4, 8, 16, 16, 16} {
		probe(Success, ms)
		probe(Canceled, ms) // says nothing about the target
		probe(TargetFault, ms)
		if d := h.ejectedUntil.Load() - now; d < seconds*second*3/4 || d > seconds*second*5/4 {
			t.Errorf("after %d failed probes it waits for %v", times+1, time.Duration(d))
		}
	}
	for range restoreAfter {
		if h.ejectedUntil.Load() == 0 {
			t.Fatal("it is back too soon")
		}
		probe(Success, ms)
	}
	if h.ejectedUntil.Load() != 0 {
		t.Fatal("it is not back")
	}
	if got := time.Duration(h.latency.Load()); got != ms {
		t.Errorf("its average is %v: what it took to fail counts", got)
	}
	recordFaults(&h, now, ejectAfter)
	if d := time.Duration(h.ejectedUntil.Load() - now); d < maxEjection*3/4 {
		t.Errorf("one that comes and goes is out for %v", d)
	}
	h.ejectedUntil.Store(0)
	for range resetAfter {
		h.Record(now, ms, Success, false)
	}
	recordFaults(&h, now, ejectAfter)
	if d := time.Duration(h.ejectedUntil.Load() - now); d > minEjection*5/4 {
		t.Errorf("one that has worked for long is out for %v", d)
	}
}

// TestEjectionRacesWithBackoffReset checks that a target is restored if its ejection raced with
// the backoff reset.
func TestEjectionRacesWithBackoffReset(t *testing.T) {
	var h Health
	h.ejectedUntil.Store(int64(minEjection))
	h.troubled().successes.Store(resetAfter)
	for range restoreAfter {
		h.Record(1, ms, Success, true)
	}
	if h.ejected() {
		t.Errorf("it is out after %d successes", restoreAfter)
	}
}

// TestEjectedIsTriedAgain: whatever the results of its calls, a target gets another call
// within the longest ejection.
func TestEjectedIsTriedAgain(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var h Health
		now := int64(1)
		for range rapid.IntRange(1, 100).Draw(t, "calls") {
			now += rapid.Int64Range(0, 2*second).Draw(t, "later")
			probe := h.ejectedUntil.Load() != 0 && h.tryProbe(now)
			v := rapid.SampledFrom([]Outcome{Success, CallError, Inconclusive, Canceled, Overloaded, TargetFault, TargetFault, TargetFault}).Draw(t, "verdict")
			h.Record(now, ms, v, probe)
			if wait := h.ejectedUntil.Load() - now; wait > int64(maxEjection)*5/4 {
				t.Fatalf("the next in %v", time.Duration(wait))
			}
			if probe && v != TargetFault && h.ejectedUntil.Load() > now {
				t.Fatal("after a probe that did not fail the next has to wait")
			}
		}
	})
}
