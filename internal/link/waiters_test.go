package link_test

import (
	"bytes"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg/internal/link"
)

// Senders that wait for space get it in their order of arrival, whatever their sizes.
func TestWaitingSendersKeepTheirOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, peer := newHost(t, link.Config{PingInterval: -1, QueueBytes: 128 << 10}, true).peer(t, false)
		serve(t, server, newInbox())
		const senders = 200
		var sending sync.WaitGroup
		defer sending.Wait()
		for i := range senders {
			message := bytes.Repeat([]byte{byte(i)}, []int{20_000, 60_000, 30_000}[i%3])
			sending.Go(func() {
				if err := server.SendParts(t.Context(), [][]byte{message}, link.SendOptions{Kind: link.Binary}, nil); err != nil {
					t.Error(err)
				}
			})
			synctest.Wait()
		}
		for i := range senders {
			_, message, err := peer.ReadMessage()
			check(t, err)
			if int(message[0]) != i {
				t.Errorf("message %d arrived in place %d", message[0], i)
			}
		}
	})
}
