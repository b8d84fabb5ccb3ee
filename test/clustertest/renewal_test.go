package clustertest_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// TestRenewedNodeCredentialsLoseNoCall has two nodes call each other while their identities expire at different times.
// A new connection may be closed as a duplicate of the expired one, on which calls are still arriving.
func TestRenewedNodeCredentialsLoseNoCall(t *testing.T) {
	for step := range 6 {
		lifetimes := map[string]time.Duration{
			"node-0": time.Duration(5000+17*step) * time.Millisecond,
			"node-1": time.Duration(6300+29*step) * time.Millisecond,
		}
		authenticate := func(_ context.Context, c mpreg.Credentials) (mpreg.Identity, error) {
			return mpreg.Identity{Name: c.Token, Node: true, Expires: time.Now().Add(lifetimes[c.Token])}, nil
		}
		inBubble(t, lifetimes["node-0"].String(), func(t *testing.T) {
			c := mpregtest.NewCluster(t, 2, mpregtest.Latency(time.Millisecond),
				mpregtest.ServerOptions(func(i int) []mpreg.ServerOption {
					return []mpreg.ServerOption{mpreg.WithAuthenticator(authenticate), mpreg.WithToken(fmt.Sprint("node-", i))}
				}),
				mpregtest.Setup(func(_ int, s *mpreg.Server) error {
					return s.Register("work", func() { testkit.Pass(50 * time.Millisecond) }, s.Name())
				}))
			var callers sync.WaitGroup
			for i := range 2 {
				client := c.Node(i).Server().Client().With(mpreg.At(c.Node(1 - i).Name()))
				callers.Go(func() {
					for start := time.Now(); time.Since(start) < 40*time.Second; {
						if _, err := client.Call(t.Context(), "work"); err != nil {
							t.Errorf("node %d: %v", i, err)
							return
						}
					}
				})
			}
			callers.Wait()
		})
	}
}
