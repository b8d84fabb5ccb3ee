package dispatch

import (
	"context"
	"testing"
	"time"

	"github.com/mpreg/mpreg/internal/engine/enginetest"
	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/wire"
)

func (n *node) setRestart(restart *registry.Restart) {
	n.Offers.Registry.Update(func(tx *registry.Tx) { tx.SetRestart(restart) })
}

// restartOfF returns a restart that has just begun.
func restartOfF() *registry.Restart {
	return &registry.Restart{Since: time.Now(), Offers: map[string][][]string{"f": {{"gpu"}}}}
}

func wantRestarting(t *testing.T, got Result) {
	t.Helper()
	testkit.WantError(t, "call", got.Err, rpcerr.Unavailable, rpcerr.ExecutedNo)
	if !rpcerr.IsRestarting(got.Err) {
		t.Errorf("got the details %v", got.Err.Details)
	}
}

func TestCallWaitsForRestart(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		n.setRestart(restartOfF())
		time.AfterFunc(9*time.Second, func() { enginetest.Register(t, n.Env, "f", func() int { return 1 }, "gpu") })

		other := callOfF()
		other.Commands[0].Locs = []string{"cpu"}
		testkit.WantError(t, "call", n.call(other).Err, rpcerr.Unavailable, rpcerr.ExecutedNo)

		optional := callOfF()
		optional.Commands[0].Options = &wire.CommandOptions{Optional: new(wire.Optional)}
		wantRestarting(t, n.call(optional))

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		wantRestarting(t, <-start(ctx, n.request(ctx, enginetest.NewJob(t, n.Env, callOfF())), Spec{}))

		wantValue(t, n.call(callOfF()), "1", "self")
	})
}

func TestCallDuringCrashLoop(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		n.setRestart(restartOfF())
		wantRestarting(t, n.call(callOfF()))
		before := time.Now()
		wantRestarting(t, n.call(callOfF()))
		if waited := time.Since(before); waited != 0 {
			t.Errorf("a later call waited for %v", waited)
		}
		n.connect("live", enginetest.Returns("2"), offer(false))
		wantValue(t, n.call(callOfF()), "2", "live")
	})
}

func TestRestartEndsWithoutFunction(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		n.setRestart(restartOfF())
		time.AfterFunc(time.Second, func() { n.setRestart(nil) })
		testkit.WantError(t, "call", n.call(callOfF()).Err, rpcerr.Unavailable, rpcerr.ExecutedNo)
	})
}

// TestResponseAnnouncesRestart has a node report a restart that the coordinator's catalog does not show.
func TestResponseAnnouncesRestart(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		back := time.Now().Add(5 * time.Second)
		n.connect("remote", func(r *wire.Request) *wire.Response {
			if time.Now().Before(back) {
				return &wire.Response{Error: registry.RestartingError("f", nil).At("a", "f", "remote")}
			}
			return enginetest.Returns("1")(r)
		}, offer(false))
		wantValue(t, n.call(callOfF()), "1", "remote")
	})
}
