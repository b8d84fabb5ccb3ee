package dataflow

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg/internal/resultstore"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/wire"
)

var (
	errExpired = rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedNo, "%w", resultstore.ErrGone).At("", "", "holder")
	errNoRoute = rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedNo, "no route").At("", "", "relay")
)

// wantHolder checks which node holds the result of the first command.
func (f *fixture) wantHolder(node string) {
	f.t.Helper()
	synctest.Wait()
	if lease := wire.LeaseOf(f.Result(0)); lease.Node != node || lease.Size != 100 {
		f.t.Fatalf("the result is %+v, want a lease on %s", lease, node)
	}
}

func TestResultOfDrainingNodeIsMovedOnce(t *testing.T) {
	withTable(t, twoConsumers, func(t *testing.T, f *fixture) {
		f.finish(0, f.holder.Lease(1), false)
		f.leases.Store.NodeLeft("holder")
		f.leases.Store.NodeLeft("holder")
		f.wantNotices("release")
		f.wantHolder("self")
		if n := len(f.holder.Requests()); n != 1 {
			t.Errorf("%d fetches, want 1", n)
		}
	})
}

func TestMigrationIsRetried(t *testing.T) {
	withTable(t, twoConsumers, func(t *testing.T, f *fixture) {
		f.finish(0, f.holder.Lease(1), false)
		f.fetchError.Store(errNoRoute)
		f.leases.Store.NodeLeft("holder")
		testkit.Pass(5 * time.Second)
		f.wantHolder("holder")
		f.fetchError.Store(nil)
		testkit.Pass(maxPause)
		f.wantHolder("self")
	})
}

func TestMigrationGivesUp(t *testing.T) {
	withTable(t, twoConsumers, func(t *testing.T, f *fixture) {
		f.finish(0, f.holder.Lease(1), false)
		f.fetchError.Store(errNoRoute)
		f.leases.Store.NodeLeft("holder")
		testkit.Pass(10 * time.Minute)
		if n := len(f.holder.Requests()); n != maxHolderAttempts {
			t.Errorf("%d fetches, want %d", n, maxHolderAttempts)
		}
	})
}

func TestMigrationWaitsForRoom(t *testing.T) {
	withTable(t, twoConsumers, func(t *testing.T, f *fixture) {
		f.job.Node.Config.MaxLeaseBytes = 150
		other := f.leases.Store.Hold(large, resultstore.UntilReleased, "self")
		f.finish(0, f.holder.Lease(1), false)
		f.leases.Store.NodeLeft("holder")
		testkit.Pass(time.Minute)
		if n := len(f.holder.Requests()); n != 0 {
			t.Errorf("%d fetches of a result that does not fit", n)
		}
		f.leases.Store.Release(wire.LeaseOf(other).Token)
		testkit.Pass(maxPause)
		f.wantHolder("self")
	})
}

// A lease that a migration creates during a rerun never expires, so the rerun's result must release it.
func TestMigrationDuringRerunLeaksNothing(t *testing.T) {
	withTable(t, twoConsumers, func(t *testing.T, f *fixture) {
		f.rerunsSlowly()
		f.finish(0, f.holder.Lease(1), true)
		recovered := f.miss(t.Context(), f.consumer(1), "a")
		f.fetchError.Store(nil)
		f.leases.Store.NodeLeft("holder")
		f.wantHolder("self")
		if err := <-recovered; err != nil {
			t.Error(err)
		}
	})
}

func TestResultThatOnlyConsumerMissesIsMoved(t *testing.T) {
	withTable(t, twoConsumers, func(t *testing.T, f *fixture) {
		f.finish(0, f.holder.Lease(1), false)
		f.fetchError.Store(errNoRoute)
		recovered := f.failFetch(t.Context(), f.consumer(1), "a")
		testkit.Pass(10 * time.Second)
		f.fetchError.Store(nil)
		if err := <-recovered; err != nil {
			t.Error(err)
		}
		f.wantHolder("self")
	})
}

func TestErrorDoesNotCallRunningHolderLost(t *testing.T) {
	for want, response := range map[string]*rpcerr.Error{
		`result of "a" has expired on node "holder"`:    errExpired,
		`result of "a" is unreachable on node "holder"`: errNoRoute,
	} {
		withTable(t, twoConsumers, func(t *testing.T, f *fixture) {
			f.finish(0, f.holder.Lease(1), false)
			f.fetchError.Store(response)
			err := <-f.failFetch(t.Context(), f.consumer(1), "a")
			testkit.WantError(t, "call", err, rpcerr.Unavailable, rpcerr.ExecutedNo)
			if !strings.Contains(err.Error(), want) {
				t.Errorf("got %q, want %q", err, want)
			}
		})
	}
}
