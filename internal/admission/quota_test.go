package admission

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg/internal/config"
	"github.com/mpreg/mpreg/internal/nodestate"
)

// TestListsTakeTurns checks that a client that asks for many lists holds up another one by one list.
func TestListsTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := New(&nodestate.State{Config: config.Config{MaxInFlightPerLink: 8}})
		g.listings.limit = 1
		shares := map[string]*Quota{"a": g.NewQuota(), "b": g.NewQuota(), "": nil}
		var order []string
		next := make(chan struct{})
		for _, client := range []string{"a", "a", "a", "b", "b", ""} {
			go func() {
				done, err := g.BeginListing(t.Context(), shares[client])
				if err != nil {
					t.Error(err)
					return
				}
				defer done()
				order = append(order, client) // guarded by the turn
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
		done, err := g.BeginListing(ctx, shares["a"])
		if err == nil {
			done() // a turn was free
		}
		if s := shares["a"].listing; s.taken != 0 || g.listings.taken != 0 {
			t.Errorf("%d and %d turns are still taken", s.taken, g.listings.taken)
		}
	})
}
