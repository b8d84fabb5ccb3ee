package engine

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg/internal/route"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

// endsOnceSeen is a context that ends right after its Err method has returned nil.
type endsOnceSeen struct {
	context.Context
	end func()
}

func (c *endsOnceSeen) Err() error {
	err := c.Context.Err()
	if err == nil {
		c.end()
	}
	return err
}

// TestWaitingIsOverOnceDenied checks a command that waits for a route when its context
// ends. If the caller was told that the command did not start, the command never starts,
// even if the function arrives. If the command goes on, the caller is told that it may
// have run.
func TestWaitingIsOverOnceDenied(t *testing.T) {
	for _, row := range []struct {
		name     string
		early    bool // the context ends before the function arrives
		executed rpcerr.Executed
		runs     int
	}{
		{"the caller is told first", true, rpcerr.ExecutedNo, 0},
		{"the caller is told just before it would go on", false, rpcerr.ExecutedNo, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			e, runs := executing(t, 1, true)
			inner, cancel := context.WithCancel(t.Context())
			defer cancel()
			var told *rpcerr.Error
			ctx := context.Context(&endsOnceSeen{inner, func() { cancel(); told = e.Interrupt(inner) }})
			if row.early {
				ctx = t.Context() // the context of the command ends a moment after that of the request
			}
			call, err := e.newCall(ctx, &Outcome{})
			if err != nil {
				t.Fatal(err)
			}
			e.Starts(0)
			ended := make(chan error, 1)
			go func() {
				_, err := e.engine.Await(call, call, Query{Query: route.Query{Function: "late"}})
				ended <- err
			}()
			synctest.Wait() // until the command waits for the route
			if row.early {
				cancel()
				told = e.Interrupt(inner)
			}
			offerLate(t, e.engine.Own.Registry, runs)
			err = <-ended
			if told == nil || told.Executed != row.executed || *runs != row.runs || (err == nil) != (row.runs == 1) {
				t.Errorf("%s: it ran %d times (%v), and its caller was told %v", row.name, *runs, err, told)
			}
		})
	}
}
