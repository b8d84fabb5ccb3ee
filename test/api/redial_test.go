package mpreg_test

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// TestClientRedialsDespiteUnreachableAddresses checks that a client rides out a short outage of its
// load balancer while its dials of other addresses hang, wherever those came from.
func TestClientRedialsDespiteUnreachableAddresses(t *testing.T) {
	peers := mpreg.WithPeers(func(context.Context) ([]string, error) { return []string{"ws://lb:1", "ws://b:1"}, nil })
	for name, tt := range map[string]struct {
		urls string
		opts []mpreg.ClientOption
	}{
		"referrals": {"ws://lb:1", nil},
		"URL list":  {"ws://lb:1,ws://b:1", []mpreg.ClientOption{mpreg.WithoutDiscovery()}},
		"WithPeers": {"", []mpreg.ClientOption{mpreg.WithoutDiscovery(), peers}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				network := testkit.NewNetwork("a", "b")
				a, b := nodeOn(t, network, "a", mpreg.Config{}), nodeOn(t, network, "b", mpreg.Config{Peers: []string{"ws://a:1"}})
				stopA := nodetest.Run(t, a)
				nodetest.Run(t, b)
				nodetest.Acquainted(t, a, b)
				var backend atomic.Value
				backend.Store("a:1")
				client := nodetest.Connect(t, tt.urls, append(tt.opts, mpreg.WithDialer(func(ctx context.Context, _, addr string) (net.Conn, error) {
					if addr != "lb:1" {
						<-ctx.Done()
						return nil, ctx.Err()
					}
					if to, _ := backend.Load().(string); to != "" {
						return network.Dial(ctx, "tcp", to)
					}
					return nil, errors.New("no backend")
				}))...)
				testkit.Must(t, client.Ready(t.Context()))
				testkit.Pass(time.Minute)

				backend.Store("")
				testkit.Must(t, stopA())
				time.AfterFunc(time.Second, func() { backend.Store("b:1") })
				_, err := client.With(mpreg.Timeout(2*time.Second)).Call(t.Context(), "echo", 1)
				testkit.Must(t, err)
			})
		})
	}
}
