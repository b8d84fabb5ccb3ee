package registry

import (
	"testing"
	"time"
)

// TestInlinable checks which latency profiles make a function inlinable.
func TestInlinable(t *testing.T) {
	const slow = time.Millisecond
	for _, row := range []struct {
		name           string
		duration       time.Duration // of most calls
		slowEvery      int           // one call in so many is slow; 0: none
		alone, crowded bool          // whether the function then is inlinable
	}{
		{"fast", 3 * time.Microsecond, 0, true, true},
		{"fast, on a busy machine", 3 * time.Microsecond, 100, true, true},
		{"not as fast", 15 * time.Microsecond, 0, true, false},
		{"sometimes slow", 3 * time.Microsecond, 20, false, false},
		{"waits after a cache miss", 3 * time.Microsecond, 50, false, false},
		{"waits rarely", 3 * time.Microsecond, 1000, true, true},
		{"slow", 50 * time.Microsecond, 0, false, false},
	} {
		t.Run(row.name, func(t *testing.T) {
			f := NewFunction(func() {}, nil, Options{})
			if f.Inlinable(true) {
				t.Error("a function is inlinable before it was called")
			}
			alone, crowded := 0, 0
			const calls = 10_000
			for i := range calls {
				if row.slowEvery > 0 && i%row.slowEvery == 0 {
					f.latency.Add(slow)
				} else {
					f.latency.Add(row.duration)
				}
				if f.Inlinable(true) {
					alone++
				}
				if f.Inlinable(false) {
					crowded++
				}
			}
			if got := alone > calls/2; got != row.alone {
				t.Errorf("inlinable for %d of %d calls that are alone", alone, calls)
			}
			if got := crowded > calls/2; got != row.crowded {
				t.Errorf("inlinable for %d of %d calls beside others", crowded, calls)
			}
		})
	}
}

// TestInlinableInterrupted checks that frequent small delays leave a fast function inlinable.
func TestInlinableInterrupted(t *testing.T) {
	f := NewFunction(func() {}, nil, Options{})
	for i := range 1000 {
		duration := 3 * time.Microsecond
		if i%10 == 9 {
			duration = 60 * time.Microsecond
		}
		if f.latency.Add(duration); i >= minInlineScore && !f.Inlinable(false) {
			t.Fatalf("not inlinable after call %d", i)
		}
	}
}

// TestLatencySettles checks that the calls of a clearly fast or slow function stop changing the shared estimate.
func TestLatencySettles(t *testing.T) {
	for _, typical := range []time.Duration{time.Microsecond, time.Millisecond} {
		var l Latency
		for range maxScore {
			l.Add(typical)
		}
		median, score := l.median.Load(), l.score.Load()
		for _, d := range []time.Duration{typical / 2, 3 * typical} {
			l.Add(d)
			if l.median.Load() != median || l.score.Load() != score {
				t.Errorf("a call of %v changed the estimate of calls of %v", d, typical)
			}
		}
	}
}
