package mpreg_test

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/nodestate"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// nodeOn returns a node that listens at ws://name:1 on network.
func nodeOn(t *testing.T, network testkit.Network, name string, cfg mpreg.Config, opts ...mpreg.ServerOption) *mpreg.Server {
	t.Helper()
	cfg.Name, cfg.AdvertisedURLs = name, []string{"ws://" + name + ":1"}
	return nodetest.NewServer(t, cfg, append(opts, mpreg.WithListener(network[name]), mpreg.WithDialer(network.Dial))...)
}

// TestLameDuck checks that a lame duck fails its readiness probe but serves new clients, HTTP calls
// and new nodes, however its shutdown began.
func TestLameDuck(t *testing.T) {
	for _, trigger := range []string{"context", "mpreg.drain"} {
		t.Run(trigger, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				network := testkit.NewNetwork("a", "b")
				s := nodeOn(t, network, "a", mpreg.Config{LameDuck: time.Minute, DrainTimeout: time.Second},
					mpreg.WithDrainAuthorizer(func(context.Context, *mpreg.Invocation) error { return nil }))
				stop := nodetest.Run(t, s)
				if get(t, s.HTTP(), "/readyz").Header.Get("Connection") != "" {
					t.Error("a running node closes HTTP connections")
				}
				stopped := testkit.Later(func() (any, error) {
					if trigger == "mpreg.drain" {
						if _, err := s.Client().Call(t.Context(), trigger, s.ID()); err != nil {
							return nil, err
						}
					}
					return nil, stop()
				})
				testkit.Pass(30 * time.Second)
				wantReadiness(t, s, "node is draining")
				if r := get(t, s.HTTP(), "/healthz"); r.StatusCode != http.StatusOK || r.Header.Get("Connection") != "close" {
					t.Errorf("/healthz: %s with headers %v", r.Status, r.Header)
				}
				if state := s.Status().State; state != "draining" {
					t.Errorf("state is %q", state)
				}

				_, err := nodetest.Connect(t, s.URL(), mpreg.WithDialer(network.Dial)).Call(t.Context(), "echo", 1)
				testkit.Must(t, err)
				web := http.Client{Transport: &http.Transport{DialContext: network.Dial}}
				r, err := web.Post("http://a:1/call/echo", "application/json", strings.NewReader("[1]"))
				testkit.Must(t, err)
				wantStatus(t, http.StatusOK, r)
				testkit.Must(t, r.Body.Close())
				peer := nodeOn(t, network, "b", mpreg.Config{Peers: []string{s.URL()}})
				nodetest.Run(t, peer)
				nodetest.Acquainted(t, s, peer)

				if len(stopped) > 0 {
					t.Fatal("the node stopped during its lame-duck period")
				}
				testkit.Must(t, (<-stopped).Err)
			})
		})
	}
}

// TestDrainTimeoutFollowsLameDuck checks that a call has both periods to finish.
func TestDrainTimeoutFollowsLameDuck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := nodeOn(t, testkit.NewNetwork("a"), "a", mpreg.Config{LameDuck: time.Minute, DrainTimeout: time.Minute})
		testkit.Must(t, s.Register("slow", func(ctx context.Context) error {
			testkit.Pass(90 * time.Second)
			return ctx.Err()
		}))
		stop := nodetest.Run(t, s)
		call := testkit.Later(func() (mpreg.Value, error) { return s.Client().Call(t.Context(), "slow") })
		testkit.Eventually(t, "the call", func() bool { return s.Status().InFlight == 1 })
		testkit.Must(t, errors.Join(stop(), (<-call).Err))
	})
}

// TestWorkerMovesInLastSecond checks that a worker gets enough time to move, but does not serve two nodes for long.
func TestWorkerMovesInLastSecond(t *testing.T) {
	for _, period := range []time.Duration{300 * time.Millisecond, 5 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			network := testkit.NewNetwork("a", "b")
			a := nodeOn(t, network, "a", mpreg.Config{LameDuck: period})
			b := nodeOn(t, network, "b", mpreg.Config{Peers: []string{"ws://a:1"}})
			stop := nodetest.Run(t, a)
			nodetest.Run(t, b)
			nodetest.Acquainted(t, a, b)
			w := testkit.DialWorker(t, a.URL(), websocket.Dialer{NetDialContext: network.Dial})
			w.Send(`{"role":"server","u":"h","server":{"what":"HELLO","drain_notice":true,"stop_notice":true,"offers":[{"fun":"f"}]}}`)
			w.Next()

			start := time.Now()
			stopped := testkit.Later(func() (any, error) { return nil, stop() })
			for i := range 3 {
				want := max(period-time.Second, 0) + time.Duration(i)*100*time.Millisecond
				if got := w.Next(); !strings.Contains(got, `"stopping"`) || time.Since(start) != want {
					t.Errorf("period %v: got %s after %v, want a stop notice after %v", period, got, time.Since(start), want)
				}
			}
			testkit.Must(t, errors.Join(w.Close(), (<-stopped).Err))
		})
	}
}

// TestLameDuckEndsEarly covers the cases in which waiting would serve no purpose.
func TestLameDuckEndsEarly(t *testing.T) {
	for _, cause := range []string{"canceled before Serve", "not joined", "killed", "listener failed"} {
		t.Run(cause, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				network, cfg := testkit.NewNetwork("a"), mpreg.Config{LameDuck: time.Hour}
				if cause == "not joined" {
					cfg.Peers = []string{"ws://b:1"}
				}
				s := nodeOn(t, network, "a", cfg)
				ctx, stop := context.WithCancel(t.Context())
				alive, kill := context.WithCancel(t.Context())
				defer kill()
				if cause == "canceled before Serve" {
					stop()
				}
				served := testkit.Later(func() (any, error) { return nil, s.Serve(nodestate.WithKill(ctx, alive)) })
				synctest.Wait()
				stop()
				synctest.Wait()
				switch cause {
				case "killed":
					kill()
				case "listener failed":
					testkit.Must(t, network["a"].Close())
				}
				if err := testkit.Within(t, "the end of Serve", served).Err; (err != nil) != (cause == "listener failed") {
					t.Errorf("Serve: %v", err)
				}
			})
		})
	}
}

func TestNegativeLameDuck(t *testing.T) {
	_, err := mpreg.NewServer(mpreg.Config{LameDuck: -time.Second})
	if err == nil || !strings.Contains(err.Error(), "(MPREG_LAME_DUCK): invalid duration -1s: must not be negative") {
		t.Errorf("NewServer: %v", err)
	}
}
