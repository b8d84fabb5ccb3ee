package link_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg/internal/link"
)

// attempt is what one attempt of a race does: it ends after a time, unless its context ends
// before.
type attempt struct {
	after         time.Duration
	err           error
	ignoresCancel bool // succeeds despite cancellation
}

func TestRace(t *testing.T) {
	const never = time.Hour
	one, two := errors.New("one"), errors.New("two")
	for name, c := range map[string]struct {
		attempts []attempt
		winner   int
		errs     link.Failures
		elapsed  time.Duration
		started  []string
		dropped  []int
	}{
		"none": {winner: -1},
		"the first works": {
			attempts: []attempt{{after: time.Millisecond}, {}},
			elapsed:  time.Millisecond, started: []string{"0 at 0s"},
		},
		"the first fails": {
			attempts: []attempt{{after: time.Millisecond, err: one}, {after: time.Millisecond}},
			winner:   1, elapsed: 2 * time.Millisecond, started: []string{"0 at 0s", "1 at 1ms"},
		},
		"two are silent": {
			attempts: []attempt{{after: never}, {after: never}, {after: time.Millisecond}},
			winner:   2, elapsed: 501 * time.Millisecond, started: []string{"0 at 0s", "1 at 250ms", "2 at 500ms"},
		},
		"a slow one still wins": {
			attempts: []attempt{{after: 300 * time.Millisecond}, {after: never}},
			elapsed:  300 * time.Millisecond, started: []string{"0 at 0s", "1 at 250ms"},
		},
		"a second works too late": {
			attempts: []attempt{{after: never, ignoresCancel: true}, {after: time.Millisecond}},
			winner:   1, elapsed: 251 * time.Millisecond, started: []string{"0 at 0s", "1 at 250ms"}, dropped: []int{0},
		},
		"all fail": {
			attempts: []attempt{{after: 400 * time.Millisecond, err: one}, {after: time.Millisecond, err: two}},
			winner:   -1, errs: link.Failures{two, one}, elapsed: 400 * time.Millisecond, started: []string{"0 at 0s", "1 at 250ms"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var running sync.WaitGroup
				var mu sync.Mutex
				var started []string
				var dropped []int
				start := time.Now()
				result, winner, errs := link.Race(t.Context(), len(c.attempts), running.Go, func(ctx context.Context, i int) (int, error) {
					mu.Lock()
					started = append(started, fmt.Sprintf("%d at %v", i, time.Since(start)))
					mu.Unlock()
					select {
					case <-time.After(c.attempts[i].after):
						return i, c.attempts[i].err
					case <-ctx.Done():
						if c.attempts[i].ignoresCancel {
							return i, nil
						}
						return 0, ctx.Err()
					}
				}, func(i int) { dropped = append(dropped, i) })
				elapsed := time.Since(start)
				running.Wait()
				if winner != c.winner || winner >= 0 && result != winner || elapsed != c.elapsed || time.Since(start) != elapsed {
					t.Errorf("attempt %d won with %d after %v, and all had ended after %v; want %d after %v",
						winner, result, elapsed, time.Since(start), c.winner, c.elapsed)
				}
				if errs.Error() != c.errs.Error() {
					t.Errorf("errors %v, want %v", errs, c.errs)
				}
				if diff := cmp.Diff(c.started, started); diff != "" {
					t.Errorf("started: want -, got +:\n%s", diff)
				}
				if diff := cmp.Diff(c.dropped, dropped); diff != "" {
					t.Errorf("dropped: want -, got +:\n%s", diff)
				}
			})
		})
	}
}

// TestRaceEndsWithItsContext checks that a race ends when its caller gives up.
func TestRaceEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var running sync.WaitGroup
		defer running.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, winner, errs := link.Race(ctx, 3, running.Go, func(ctx context.Context, _ int) (int, error) {
			<-ctx.Done()
			return 0, ctx.Err()
		}, func(int) {})
		if winner != -1 || len(errs) != 3 || !errors.Is(errs[0], context.DeadlineExceeded) {
			t.Errorf("attempt %d won; errors %v", winner, errs)
		}
	})
}

// TestRaceRepeatsFailedAttempts checks that an attempt that hangs does not keep a failed one
// from being repeated, and that repeating does not prolong the race.
func TestRaceRepeatsFailedAttempts(t *testing.T) {
	for name, recovers := range map[string]bool{"recovers": true, "stays down": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var running sync.WaitGroup
				tries := 0
				_, winner, errs := link.Race(t.Context(), 2, running.Go, func(ctx context.Context, i int) (int, error) {
					if i == 1 {
						select {
						case <-time.After(10 * time.Second):
						case <-ctx.Done():
						}
						return i, errors.New("timeout")
					}
					if tries++; recovers && tries == 4 {
						return i, nil
					}
					return i, fmt.Errorf("failure %d", tries)
				}, func(int) {})
				running.Wait()
				if recovers && winner != 0 {
					t.Errorf("attempt %d won; errors %v", winner, errs)
				}
				if !recovers && (winner != -1 || errs.Error() != "failure 1; timeout" || tries > 30) {
					t.Errorf("attempt %d won after %d tries; errors %v", winner, tries, errs)
				}
			})
		})
	}
}
