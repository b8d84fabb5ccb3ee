package access_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// TestNestedCallOfWorkerForAnonymousClient has a client without a name, like a node that calls on its own behalf. Only
// the worker's own node is exempt from the entry authorizer.
func TestNestedCallOfWorkerForAnonymousClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		authorizer := mpreg.WithEntryAuthorizer(func(_ context.Context, inv *mpreg.Invocation) error {
			if inv.Function == "echo" {
				return errors.New("no client may call echo")
			}
			return nil
		})
		c := mpregtest.NewCluster(t, 2, mpregtest.ServerOptions(func(int) []mpreg.ServerOption {
			return []mpreg.ServerOption{authorizer, mpreg.WithLogger(testkit.Quiet)}
		}))
		worker := testkit.DialWorker(t, c.Node(1).URL(), websocket.Dialer{NetDialContext: c.Dial})
		worker.Register(`{"fun":"work"}`)
		c.WaitConverged()
		for _, row := range []struct {
			name    string
			client  *mpreg.Client
			allowed bool
		}{
			{"the worker's node", c.Node(1).Server().Client(), true},
			{"another node", c.Node(0).Server().Client(), false},
			{"an anonymous client of another node", c.Node(0).Client(mpreg.WithoutDiscovery()), false},
		} {
			result := testkit.Later(func() (mpreg.Value, error) { return row.client.Call(t.Context(), "work") })
			call := worker.NextCall()
			worker.Send(fmt.Sprintf(`{"role":"rpc","u":"n","on_behalf_of":%q,"cmds":[{"name":"a","fun":"echo","args":[1]}]}`, call.U))
			if got := worker.Receive(); (got.Error == nil) != row.allowed {
				t.Errorf("nested call for %s: got %s, want it allowed: %t", row.name, got.Text, row.allowed)
			}
			worker.Respond(call, "1")
			testkit.Must(t, (<-result).Err)
		}
	})
}
