package mpreg_test

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpregtest"
)

// TestClientsOfALostNodeSpreadOut checks that each remaining node gets some of the clients, and that none waits.
func TestClientsOfALostNodeSpreadOut(t *testing.T) {
	urls := []string{"ws://node-0", "ws://node-1", "ws://node-2", "ws://node-3"}
	peers := mpreg.WithPeers(func(context.Context) ([]string, error) { return urls, nil })
	sources := map[string]struct {
		urls string
		opts []mpreg.ClientOption
	}{
		"referrals": {urls[0], nil},
		"URL list":  {strings.Join(urls, ","), []mpreg.ClientOption{mpreg.WithoutDiscovery()}},
		"WithPeers": {urls[0], []mpreg.ClientOption{mpreg.WithoutDiscovery(), peers}},
	}
	losses := map[string]func(*mpregtest.Node) error{
		"drain": (*mpregtest.Node).Stop,
		"crash": func(n *mpregtest.Node) error { n.Kill(); return nil },
	}
	for sourceName, source := range sources {
		for lossName, lose := range losses {
			t.Run(sourceName+"/"+lossName, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c := mpregtest.NewCluster(t, len(urls))
					opts := append([]mpreg.ClientOption{mpreg.WithDialer(c.Dial), mpreg.WithLogger(slog.New(slog.DiscardHandler))}, source.opts...)
					clients := make([]*mpreg.Client, 50) // leave a node out once in 200 million runs
					for i := range clients {
						clients[i] = nodetest.Connect(t, source.urls, opts...)
					}
					if got := clientsPerNode(t, clients, c.Nodes()); got[0] != len(clients) {
						t.Fatalf("first connections: %v, want all to node-0", got)
					}
					testkit.Pass(2 * time.Second)

					testkit.Must(t, lose(c.Node(0)))
					synctest.Wait()
					lostAt := time.Now()
					if got := clientsPerNode(t, clients, c.Nodes()[1:]); slices.Min(got) < 1 {
						t.Errorf("after the loss: %v, want clients on every other node", got)
					}
					if waited := time.Since(lostAt); waited > 0 {
						t.Errorf("calls waited %v for a connection", waited)
					}
				})
			})
		}
	}
}

// clientsPerNode has each client make a call, and then counts the clients of all running nodes.
func clientsPerNode(t *testing.T, clients []*mpreg.Client, nodes []*mpregtest.Node) (counts []int) {
	t.Helper()
	for _, client := range clients {
		_, err := client.Call(t.Context(), "echo", 1)
		testkit.Must(t, err)
	}
	synctest.Wait()
	for _, n := range nodes {
		counts = append(counts, n.Server().Status().Links-(len(nodes)-1))
	}
	return counts
}
