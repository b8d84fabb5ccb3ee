package balancer

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg/internal/engine/job"
	"github.com/mpreg/mpreg/internal/testkit"
)

func TestWaitsForProvidersEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		picker, _ := newCluster(t, 0)
		w := picker.NewWaiter(t.Context(), newQuery("missing"), new(job.Waits))
		for _, overdue := range []bool{false, true} {
			for name, outlook := range map[string]Outlook{
				"a catalog":                    {Catalogs: true},
				"a new owner":                  {Owner: true},
				"a worker that keeps crashing": {Exited: time.Now()},
			} {
				if waits := w.Cause(outlook) != NoCause; waits == overdue {
					t.Errorf("after %v, the call waits for %s: %t, want %t", time.Since(w.started), name, waits, !overdue)
				}
			}
			testkit.Pass(time.Minute)
		}
		w.Close()
		next := picker.NewWaiter(t.Context(), newQuery("missing"), new(job.Waits))
		defer next.Close()
		if next.change == w.change {
			t.Error("the subscription has outlived its waiter, want it removed, because callers choose the names")
		}
	})
}
