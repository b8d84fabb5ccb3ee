package invoke

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg/internal/nodestate"
	"github.com/mpreg/mpreg/internal/quota"
	"github.com/mpreg/mpreg/internal/wire"
)

// TestListsTakeTurns checks that a client that asks for many lists holds up another one by one list.
func TestListsTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var node nodestate.State
		l := quota.NewListLimiter(func(*quota.Client) error { return nil })
		l.All.Limit = 1
		shares := map[string]*quota.Client{"a": new(quota.Client), "b": new(quota.Client), "": nil}
		var order []string
		next := make(chan struct{})
		for _, client := range []string{"a", "a", "a", "b", "b", ""} {
			if s := shares[client]; s != nil && s.Listing == nil {
				s.Listing = &quota.Semaphore{Limit: 1, MaxQueued: 8}
			}
			call := newCall(t.Context(), &Job{Self: &node, Origin: Origin{Quota: shares[client]}})
			go func() {
				done, err := BeginListing(l, call)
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
		done, err := BeginListing(l, newCall(ctx, &Job{Self: &node, Origin: Origin{Quota: shares["a"]}}))
		if err == nil {
			done() // a turn was free
		}
		if s := shares["a"].Listing; s.Taken != 0 || l.All.Taken != 0 {
			t.Errorf("%d and %d turns are still taken", s.Taken, l.All.Taken)
		}
	})
}

// newCall returns a call of a job that has none, within ctx.
func newCall(ctx context.Context, j *Job) *Call {
	if j.Request == nil {
		j.Request = new(wire.Request)
	}
	j.Request.Commands = make([]wire.Command, 1)
	call := &Call{Job: j}
	new(Scope).Begin(ctx, call)
	return call
}
