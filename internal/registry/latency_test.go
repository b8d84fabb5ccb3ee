package registry

import (
	"testing"
	"time"
)

// TestPace checks which functions the goroutine that reads a link runs itself.
func TestPace(t *testing.T) {
	const long = time.Millisecond
	for _, row := range []struct {
		name           string
		took           time.Duration // by most calls
		longOne        int           // one call in so many is long; 0: none
		alone, crowded bool          // whether the function then counts as brief
	}{
		{"brief", 3 * time.Microsecond, 0, true, true},
		{"brief, on a busy machine", 3 * time.Microsecond, 100, true, true},
		{"not as brief", 15 * time.Microsecond, 0, true, false},
		{"sometimes long", 3 * time.Microsecond, 20, false, false},
		{"long", 50 * time.Microsecond, 0, false, false},
	} {
		t.Run(row.name, func(t *testing.T) {
			f := NewFunction(func() {}, nil, Options{})
			if f.Inlinable(true) {
				t.Error("a function counts as brief before it was called")
			}
			alone, crowded := 0, 0
			const calls = 10_000
			for i := range calls {
				if row.longOne > 0 && i%row.longOne == 0 {
					f.latency.add(long)
				} else {
					f.latency.add(row.took)
				}
				if f.Inlinable(true) {
					alone++
				}
				if f.Inlinable(false) {
					crowded++
				}
			}
			if got := alone > calls/2; got != row.alone {
				t.Errorf("brief for %d of %d calls that are alone", alone, calls)
			}
			if got := crowded > calls/2; got != row.crowded {
				t.Errorf("brief for %d of %d calls beside others", crowded, calls)
			}
		})
	}
}

// TestPaceInterrupted: a brief function stays so although the machine often delays it a little.
func TestPaceInterrupted(t *testing.T) {
	f := NewFunction(func() {}, nil, Options{})
	for i := range 1000 {
		took := 3 * time.Microsecond
		if i%10 == 9 {
			took = 60 * time.Microsecond
		}
		if f.latency.add(took); i >= minInlineScore && !f.Inlinable(false) {
			t.Fatalf("not brief after call %d", i)
		}
	}
}
