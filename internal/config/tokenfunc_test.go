package config

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg/internal/testkit"
)

func TestTokenFuncLifecycle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log testkit.Journal
		var calls atomic.Int64
		f := &tokenFunc{get: func(ctx context.Context) (string, error) {
			switch calls.Add(1) {
			case 1:
				testkit.Pass(5 * time.Second)
				return "first\n", nil
			case 3:
				return "second", nil
			case 5:
				<-ctx.Done()
			}
			return "", errors.New("down")
		}}
		check := func(after time.Duration, step, want string, wantCalls int64, wantWarnings int) {
			t.Helper()
			testkit.Pass(after)
			got, _ := f.refresh(t.Context(), log.Logger())
			synctest.Wait()
			if warnings := log.Take(); got != want || calls.Load() != wantCalls || len(warnings) != wantWarnings {
				t.Errorf("%s: got %q after %d calls, with the warnings %q; want %q after %d, with %d",
					step, got, calls.Load(), warnings, want, wantCalls, wantWarnings)
			}
		}
		check(0, "slow first call", "first", 1, 0)
		check(tokenPoll, "failure", "first", 2, 1)
		check(tokenPoll, "recovery", "second", 3, 0)
		check(0, "burst of dials", "second", 3, 0)
		check(tokenPoll, "next outage", "second", 4, 1)
		check(tokenPoll, "hang", "second", 5, 0)
		f.stop() // the bubble fails if the hung call remains
		check(tokenPoll, "after stop", "", 5, 0)
	})
}
