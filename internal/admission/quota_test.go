package admission

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg/internal/config"
	"github.com/mpreg/mpreg/internal/nodestate"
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
