package link_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg/internal/link"
)

func TestSoleTurnPassesFromSenderToSender(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, _ := newHost(t, link.Config{}, true).peer(t, false)
		serve(t, server, newInbox())
		var turns atomic.Int64
		for range 3 {
			go func() {
				if server.AwaitSoleTurn(t.Context(), link.SendOptions{}) == nil {
					turns.Add(1)
				}
			}()
		}
		for want := int64(1); want <= 3; want++ {
			synctest.Wait()
			if got := turns.Load(); got != want {
				t.Fatalf("%d senders have had the turn, want %d", got, want)
			}
			server.EndSoleTurn()
		}
	})
}
