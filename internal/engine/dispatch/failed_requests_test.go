package dispatch

import (
	"sync"
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg/internal/engine/enginetest"
	"github.com/mpreg/mpreg/internal/engine/job"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/testkit"
)

func TestFailedRequestsAreForgotten(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		var failed failedRequests
		j := enginetest.NewJob(t, n.Env, callOfF())
		counts := new(sync.Map)
		failed.add(j, counts, 0)
		if failed.take(j) != counts || failed.take(j) != nil {
			t.Error("want the crash counts for the first retry, and for no other")
		}
		failed.add(j, counts, 0)
		testkit.Pass(2 * retryWindow)
		synctest.Wait()
		if failed.count.Load() != 0 || len(failed.byCaller) != 0 {
			t.Errorf("%d requests of %d callers remain after the retry window, want none", failed.count.Load(), len(failed.byCaller))
		}
		failed.count.Store(maxFailedRequests)
		failed.add(j, counts, 0)
		if failed.take(j) != nil {
			t.Error("a full table has grown, want it to stay at its limit")
		}
	})
}

func TestClientsRetryInheritsCrashes(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		crash := errLost.WithDetail(rpcerr.DetailCrashes, int64(1))
		remote := n.connect("remote", enginetest.Fails(crash), offer(false))
		client := job.ClientOrigin("peer", nil, n.Admission.NewQuota())
		for range 2 {
			n.serve(enginetest.NewJobFrom(t, n.Env, client, callOfF()))
		}
		if got := wantRequests(t, remote, 2)[1].Crashes.Count; got != 1 {
			t.Errorf("the retry was forwarded with %d crashes, want the 1 of the first request", got)
		}
	})
}
