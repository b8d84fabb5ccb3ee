package mpreg_test

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// TestBytesOfOneClient checks that a client holds at most half of the bytes, by messages that wait
// or by results, so that there is room for others.
func TestBytesOfOneClient(t *testing.T) {
	const most = 1 << 20
	wait := `{"name":"end","fun":"no node has it","args":["%s"]}`
	large := fmt.Sprintf(wait, strings.Repeat("x", most/10))
	doubling := `{"name":"c0","fun":"echo","args":["` + strings.Repeat("x", 1000) + `"]}`
	for i := 1; i < 8; i++ {
		doubling += fmt.Sprintf(`,{"name":"c%d","fun":"echos","args":["c%d","c%d"]}`, i, i-1, i-1)
	}
	doubling += "," + fmt.Sprintf(wait, "c7")
	for name, commands := range map[string]string{"messages": large, "results": doubling} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				network := testkit.NewNetwork("node")
				cfg := mpreg.Config{MaxInFlightBytes: most, MaxLeaseBytes: 1} // results that wait in a file cost no memory
				nodetest.Serve(t, cfg, mpreg.WithListener(network["node"]))
				greedy := testkit.Dial(t, "ws://node", websocket.Dialer{NetDialContext: network.Dial})
				other := nodetest.Connect(t, "ws://node", mpreg.WithDialer(network.Dial))
				for i := range 12 {
					greedy.Send(fmt.Sprintf(`{"role":"rpc","u":"%d","wait_for_route":true,"cmds":[%s]}`, i, commands))
					synctest.Wait() // results count only once they exist, so concurrent commands can overshoot the quota
				}
				a := greedy.Receive()
				if a.Error == nil || a.Error.Code != int(mpreg.ResourceExhausted) || a.Error.Details["limit"] != "in_flight_bytes" || a.Error.Details["executed"] != "no" {
					t.Errorf("the client that holds too much gets %s", a.Text)
				}
				if _, err := other.Call(t.Context(), "echo", strings.Repeat("y", most/4)); err != nil {
					t.Errorf("another client: %v", err)
				}
			})
		})
	}
}

// TestUnauthenticatedConnectionLimit checks that programs without a token take only a part of the links, and that a
// program that logs in gives its place to another one.
func TestUnauthenticatedConnectionLimit(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{MaxLinks: 8}, mpreg.WithAuthenticator(tokens))
	first := testkit.Dial(t, s.URL(), websocket.Dialer{})
	testkit.Dial(t, s.URL(), websocket.Dialer{})
	third := func() int {
		ws, response, err := websocket.DefaultDialer.DialContext(t.Context(), s.URL(), nil)
		if err == nil {
			testkit.Must(t, ws.Close())
		}
		testkit.Must(t, response.Body.Close())
		return response.StatusCode
	}
	if got := third(); got != http.StatusServiceUnavailable {
		t.Errorf("a third link without a token: status %d", got)
	}
	fine(t, nodetest.Connect(t, s.URL(), mpreg.WithToken("ann")))
	first.Send(`{"role":"auth","u":"0","token":"ann"}`)
	first.Receive()
	if got := third(); got != http.StatusSwitchingProtocols {
		t.Errorf("after one has logged in: status %d", got)
	}
	if n := nodetest.Status(t, s).Refused["links_without_token"]; n != 1 {
		t.Errorf("%d links were refused, want 1", n)
	}
}

// TestProvidersOfManyLocs checks that one call can't ask for more locs than any other.
func TestProvidersOfManyLocs(t *testing.T) {
	c := nodetest.Connect(t, nodetest.Serve(t, mpreg.Config{Resources: []string{"x"}}).URL())
	args := []any{"echo"}
	for range 256 {
		args = append(args, "x")
	}
	if got, err := mpreg.Call[[]mpreg.Provider](t.Context(), c, "mpreg.providers", args...); err != nil || len(got) != 1 {
		t.Errorf("with 256: %v, %v", got, err)
	}
	if _, err := c.Call(t.Context(), "mpreg.providers", append(args, "x")...); !errors.Is(err, mpreg.InvalidArgument) {
		t.Errorf("with 257: %v", err)
	}
}

// TestKeysOfPeers checks that neither the status nor the log tells the query of a peer's URL.
func TestKeysOfPeers(t *testing.T) {
	log := &testkit.Journal{All: true}
	s := nodetest.NewServer(t, mpreg.Config{Peers: []string{testkit.Nowhere + "/mpreg?key=s3cret"}}, mpreg.WithLogger(log.Logger()))
	stop := nodetest.Run(t, s)
	testkit.Eventually(t, "the peer was dialed", func() bool {
		seeds := nodetest.Status(t, s).Seeds
		return len(seeds) == 1 && seeds[0].Error != ""
	})
	if seed := nodetest.Status(t, s).Seeds[0]; seed.URL != testkit.Nowhere+"/mpreg?…" || strings.Contains(seed.Error, "s3cret") {
		t.Errorf("got %+v", seed)
	}
	log.Await(t, "/mpreg?…")
	testkit.Must(t, stop())
	if lines := strings.Join(log.Final(t), "\n"); strings.Contains(lines, "s3cret") {
		t.Errorf("the log has\n%s", lines)
	}
}

// TestPanicsInTheLog checks that a caller can't fill the log with the panics of a function, and that
// a panic at another place is logged too.
func TestPanicsInTheLog(t *testing.T) {
	log := new(testkit.Journal)
	s := nodetest.NewServer(t, mpreg.Config{}, mpreg.WithLogger(log.Logger()))
	stop := nodetest.Run(t, s)
	var none []int
	testkit.Must(t, s.Register("f", func(n int) int {
		if n == 0 {
			panic("zero")
		}
		return none[n]
	}))
	for i := range 20 {
		if _, err := s.Client().Call(t.Context(), "f", i%3); !errors.Is(err, mpreg.Internal) {
			t.Fatal(err)
		}
	}
	testkit.Must(t, stop())
	lines := log.Final(t)
	if len(lines) != 2 || !strings.Contains(lines[0], "panic=zero stack=goroutine") || !strings.Contains(lines[1], "index out of range [1]") {
		t.Errorf("got %d lines: %q", len(lines), lines)
	}
}
