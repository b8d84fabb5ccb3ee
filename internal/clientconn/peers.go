package clientconn

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/mpreg/mpreg/internal/config"
	"github.com/mpreg/mpreg/internal/link"
)

// maxPeersWait is how long a dial waits for the Peers option if that has returned URLs before.
const maxPeersWait = 500 * time.Millisecond

// A peerList keeps the URLs of the Peers option, so that a client can fail over while its service registry is down.
type peerList struct {
	latest     atomic.Pointer[[]string] // nil until a call has succeeded
	refreshing atomic.Bool
}

// resolvePeers returns the URLs from the Peers option, or its previous ones if it fails or is slow. A slow call
// continues in the background, and its result serves the next dial.
func (c *Conn) resolvePeers(ctx context.Context) ([]string, error) {
	if c.peers.latest.Load() == nil {
		if err := c.refreshPeers(ctx); err != nil {
			return nil, err
		}
	} else if c.peers.refreshing.CompareAndSwap(false, true) {
		wait, done := context.WithTimeout(ctx, maxPeersWait)
		c.goroutines.Go(func() {
			defer done()
			defer c.peers.refreshing.Store(false)
			if err := c.refreshPeers(c.ctx); err != nil {
				c.log.Debug("WithPeers failed; using its previous URLs", "err", err)
			}
		})
		<-wait.Done()
	}
	return slices.Clone(*c.peers.latest.Load()), nil
}

func (c *Conn) refreshPeers(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, link.DialTimeout)
	defer cancel()
	urls, err := config.ResolvePeers(ctx, c.options.Peers)
	if err == nil {
		c.peers.latest.Store(&urls)
	}
	return err
}
