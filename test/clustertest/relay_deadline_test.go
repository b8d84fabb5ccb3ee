package clustertest_test

import (
	"net/http"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// One relay responds that it cannot reach the provider, and the deadline passes during the dial to the next relay.
// The cluster is too large for a full mesh, so that callers must dial some of the relays.
func TestDeadlinePassesBetweenRelays(t *testing.T) {
	testkit.Slow(t)
	const latency = 50 * time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 24, mpregtest.Latency(latency))
		c.Node(0).Server().MustRegister("f", func() {})
		c.WaitConverged()
		testkit.Pass(3 * time.Minute) // idle connections close
		c.Node(0).Kill()

		var calls sync.WaitGroup
		for _, node := range c.Nodes()[1:] {
			for timeout := latency; timeout < 3*time.Second; timeout += latency {
				calls.Go(func() {
					_, err := node.Server().Client().With(mpreg.Timeout(timeout)).Call(t.Context(), "f")
					if status := mpreg.HTTPStatus(err); status != http.StatusServiceUnavailable && status != http.StatusGatewayTimeout {
						t.Errorf("got error %v, want a missing provider or a timeout", err)
					}
				})
			}
		}
		calls.Wait()
	})
}
