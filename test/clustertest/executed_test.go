package clustertest_test

import (
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

func TestStreamWithItemWasExecuted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 2)
		c.Node(1).Server().MustRegister("ticks", ticks)
		c.WaitConverged()
		for _, end := range []struct {
			code      mpreg.Code
			interrupt func(*testkit.Socket)
		}{
			{mpreg.Canceled, func(s *testkit.Socket) { s.Send(`{"role":"cancel","u":"1"}`) }},
			{mpreg.Unavailable, func(*testkit.Socket) { c.Node(1).Kill() }},
		} {
			// A Go client would correct the error itself.
			socket := testkit.Dial(t, c.Node(0).URL(), websocket.Dialer{NetDialContext: c.Dial})
			socket.Send(`{"role":"rpc","u":"1","stream":true,"cmds":[{"name":"a","fun":"ticks","args":[100,1000000000]}]}`)
			socket.Next()
			synctest.Wait()
			end.interrupt(socket)
			if got := socket.Receive(); got.Error == nil || got.Error.Code != int(end.code) || got.Error.Details["executed"] != "yes" {
				t.Errorf("got %s, want %s and executed yes", got.Text, end.code.String())
			}
		}
	})
}

func TestFanOutKeepsExecutedOfFailedCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 1)
		for _, shard := range []string{"shard=1", "shard=2"} {
			c.Node(0).Server().MustRegister("f", func() error {
				testkit.Pass(time.Second)
				return io.EOF
			}, shard)
		}
		r := mpreg.NewRequest()
		r.Add("f").AtEach("shard=*").RequireShards(1)
		_, err := c.Client().Do(t.Context(), r)
		testkit.WantError(t, "fan-out whose function has failed", err, mpreg.Failed, mpreg.ExecutedYes)
	})
}

func TestCallEndsWhenFrozenProviderIsDeclaredDead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 3)
		c.Node(1).Server().MustRegister("wait", testkit.Pass)
		c.WaitConverged()
		time.AfterFunc(time.Millisecond, c.Node(1).Freeze)
		_, err := c.Node(0).Client().Call(t.Context(), "wait", time.Second)
		matches := testkit.WantError(t, "call on a frozen node", err, mpreg.Unavailable, mpreg.ExecutedMaybe)
		if matches && !strings.Contains(err.Error(), "declared dead") {
			t.Errorf("got %v, want the call to end when its node is declared dead, before any keepalive timeout", err)
		}
	})
}
