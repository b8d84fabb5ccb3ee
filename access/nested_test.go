package access_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// TestNestedCalls checks whose permissions apply to the calls of a Go function and of a worker.
func TestNestedCalls(t *testing.T) {
	s := guarded(t, mpreg.Config{}, new(testkit.Journal),
		entry("worker", "worker", "offer = true\ncall = ['echo']\nat = []"), // neither list limits its registrations
		entry("outer", "outer", "call = ['go', 'work']"),
		entry("both", "both", "call = ['work', 'echo']"))
	testkit.Must(t, s.Register("go", func(ctx context.Context) (int, error) {
		return mpreg.Call[int](ctx, mpreg.FromContext(ctx), "echo", 1)
	}))
	nodetest.Run(t, s)
	outer := nodetest.Connect(t, s.URL(), mpreg.WithToken("outer"))
	if _, err := outer.Call(t.Context(), "go"); err != nil {
		t.Errorf("nested call of a Go function: %v", err)
	}

	worker := testkit.DialWorker(t, s.URL(), websocket.Dialer{})
	worker.Results(`{"role":"auth","u":"a","token":"worker"}`)
	worker.Register(`{"fun":"work","locs":["us"]}`)
	for _, row := range []struct {
		name    string
		client  *mpreg.Client
		allowed bool
	}{{"outer", outer, false}, {"both", nodetest.Connect(t, s.URL(), mpreg.WithToken("both")), true}, {"in process", s.Client(), true}} {
		result := testkit.Later(func() (mpreg.Value, error) { return row.client.Call(t.Context(), "work") })
		call := worker.NextCall()
		worker.Send(fmt.Sprintf(`{"role":"rpc","u":"n","on_behalf_of":%q,"cmds":[{"name":"a","fun":"echo","args":[1]}]}`, call.U))
		if a := worker.Receive(); (a.Error == nil) != row.allowed || a.Error != nil && a.Error.Code != int(mpreg.PermissionDenied) {
			t.Errorf("nested call for %s: %s", row.name, a.Text)
		}
		worker.Respond(call, "1")
		testkit.Must(t, testkit.Within(t, "the worker's response", result).Err)
	}
}

// TestNestedCallOfWorkerForNode has a worker make a nested call for a node itself, which is no caller in the access file.
func TestNestedCallOfWorkerForNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newGuardedCluster(t, 2, entry("worker", "worker", "offer = true")+entry("app", "app", "call = ['work']"))
		worker := testkit.Worker{Socket: c.socket(1, "worker")}
		worker.Register(`{"fun":"work"}`)
		c.WaitConverged()
		for _, row := range []struct {
			name    string
			client  *mpreg.Client
			allowed bool
		}{
			{"the worker's node", c.Node(1).Server().Client(), true},
			{"another node", c.Node(0).Server().Client(), true},
			{"a client of another node", c.Node(0).Client(mpreg.WithToken("app")), false},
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

// TestAuditOnNode checks that after a shutdown every refusal is in the log or counted in it and in the status.
func TestAuditOnNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // in real time, a stall of the machine would cut the flush short
		const refusals = 1200 // more than are logged
		log := &testkit.Journal{All: true}
		network := testkit.NewNetwork("node")
		options := guard(t, log, "audit = ['echo']", entry("none", "none", ""), entry("slow", "slow", "call = ['echo']\nrate = 0.001"))
		s := nodetest.NewServer(t, mpreg.Config{}, append(options, mpreg.WithListener(network["node"]))...)
		stop := nodetest.Run(t, s)
		none := nodetest.Connect(t, "ws://node", mpreg.WithDialer(network.Dial), mpreg.WithToken("none"))
		slow := nodetest.Connect(t, "ws://node", mpreg.WithDialer(network.Dial), mpreg.WithToken("slow"))
		for range refusals {
			if _, err := none.Call(t.Context(), "echo", 1); !errors.Is(err, mpreg.PermissionDenied) {
				t.Fatal(err)
			}
		}
		_, err := slow.Call(t.Context(), "echo", 1)
		testkit.Must(t, err)
		if _, err := slow.Call(t.Context(), "echo", 1); !errors.Is(err, mpreg.ResourceExhausted) {
			t.Fatal(err)
		}
		testkit.Must(t, stop())

		lines := log.Take()
		var written, dropped int64
		for _, line := range lines {
			var n int64
			if _, err := fmt.Sscanf(line, "WARN audit: records dropped caller=none outcome=refused left_out=%d", &n); err == nil {
				dropped += n
			} else if strings.HasPrefix(line, "INFO audit: call refused caller=none") {
				written++
			}
		}
		if got := s.Status().AuditDropped; written+dropped != refusals || dropped == 0 || got != dropped {
			t.Errorf("%d refusals: %d written, %d reported as dropped, %d in the status", refusals, written, dropped, got)
		}
		for _, want := range []string{"call allowed caller=slow", "call refused caller=slow"} {
			if !slices.ContainsFunc(lines, func(line string) bool { return strings.Contains(line, want) }) {
				t.Errorf("the log lacks %q", want)
			}
		}
	})
}
