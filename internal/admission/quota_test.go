package admission

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg/internal/config"
	"github.com/mpreg/mpreg/internal/nodestate"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/wire"
)

// A client that requests many lists delays another client by only one.
func TestListingsAlternate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := New(&nodestate.State{Config: config.Config{MaxInFlightPerLink: 8}})
		c.listings.limit = 1
		quotas := map[string]*Quota{"a": c.NewQuota(), "b": c.NewQuota(), "": nil}
		var order []string
		next := make(chan struct{})
		for _, client := range []string{"a", "a", "a", "b", "b", ""} {
			go func() {
				done, err := c.BeginListing(t.Context(), quotas[client])
				if err != nil {
					t.Error(err)
					return
				}
				defer done()
				order = append(order, client) // guarded by the semaphore
				<-next
			}()
			synctest.Wait()
		}
		for range 6 {
			next <- struct{}{}
			synctest.Wait()
		}
		if want := []string{"a", "b", "", "a", "b", "a"}; !slices.Equal(order, want) {
			t.Errorf("the lists were made for %q, want %q", order, want)
		}
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		done, err := c.BeginListing(ctx, quotas["a"])
		if err == nil {
			done() // a slot was free
		}
		if s := quotas["a"].listing; s.acquired != 0 || c.listings.acquired != 0 {
			t.Errorf("%d and %d slots are still held", s.acquired, c.listings.acquired)
		}
	})
}

func TestFailedListingReleasesClientsSlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := New(&nodestate.State{Config: config.Config{MaxInFlightPerLink: 8}})
		c.listings.limit = 1
		quota := c.NewQuota()
		begin := func() (func(), error) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			return c.BeginListing(ctx, quota)
		}
		endOther, err := c.BeginListing(t.Context(), nil)
		testkit.Must(t, err)
		_, err = begin()
		testkit.WantError(t, "listing behind another", err, rpcerr.DeadlineExceeded, rpcerr.ExecutedNo)
		endOther()
		if _, err := begin(); err != nil {
			t.Errorf("the client's next listing: got %v, want the slot that the failed one has released", err)
		}
	})
}

func TestOnlySmallRequestsCountAsMonitoring(t *testing.T) {
	status := &wire.Request{Commands: []wire.Command{{Function: "mpreg.status"}}}
	for size, want := range map[int]bool{maxMonitoringBytes: true, maxMonitoringBytes + 1: false} {
		if got := IsMonitoring(status, size); got != want {
			t.Errorf("IsMonitoring with %d bytes = %t, want %t", size, got, want)
		}
	}
	status.Commands = append(status.Commands, wire.Command{Function: "work"})
	if IsMonitoring(status, 1) {
		t.Error("IsMonitoring = true for a request that also has other work, want false")
	}
}
