package mpreg_test

import (
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// TestUnreadResults checks that a client that asks for many large results and does not read them can't
// fill the node: its calls wait before they run, others go on meanwhile, and it gets all results in the
// end.
func TestUnreadResults(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size, calls = 256 << 10, 60
		network := testkit.NewNetwork("node")
		s := nodetest.NewServer(t, mpreg.Config{MaxInFlightBytes: 8 * 8 * size, MaxQueueBytes: 2 * size}, mpreg.WithListener(network["node"]))
		nodetest.Run(t, s)
		var ran atomic.Int64
		blob := func(n int) []byte { ran.Add(1); return make([]byte, n) }
		testkit.Must(t, s.Register("blob", mpreg.Func(blob, mpreg.MaxConcurrent(2), mpreg.MaxQueued(calls))))
		greedy := testkit.Dial(t, "ws://node", websocket.Dialer{NetDialContext: network.Dial})
		for i := range calls {
			greedy.Send(fmt.Sprintf(`{"role":"rpc","u":"%d","cmds":[{"name":"a","fun":"blob","args":[%d]}]}`, i, size))
		}
		synctest.Wait()
		if n := ran.Load(); n < 3 || n > 12 {
			t.Errorf("the function ran %d times for a client that reads nothing", n)
		}
		other := nodetest.Connect(t, "ws://node", mpreg.WithDialer(network.Dial))
		if v, err := mpreg.Call[[]byte](t.Context(), other, "blob", size); err != nil || len(v) != size {
			t.Errorf("another client gets %d bytes, %v", len(v), err)
		}
		for range calls {
			if a := greedy.Receive(); a.Error != nil {
				t.Fatalf("got %s", a.Text)
			}
		}
		if n := ran.Load(); n != calls+1 {
			t.Errorf("the function ran %d times", n)
		}
	})
}
