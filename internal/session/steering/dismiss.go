package steering

import (
	"time"

	"github.com/mpreg/mpreg/internal/rpcerr"
)

// A client that does not follow moves can only be dismissed, which makes it drop its connection before it has
// another. The client may then find no node but this one. To keep it from reconnecting in a tight loop, a new
// connection can get a grace period, during which it is not dismissed.
const (
	// minStay is the grace period of a client that connects while the node is already cut off or stalling.
	minStay = 10 * time.Second
	// returnStay is the grace period of a client that connects within minStay of any dismissal. It may be the dismissed
	// client, which has found no other node.
	returnStay = 5 * time.Minute
)

// gracePeriod returns the time for which a client that connects now is not dismissed.
func (d *Director) gracePeriod() time.Duration {
	last := d.dismissedAt.Load()
	mayBeReturning := last != 0 && time.Duration(d.node.Clock()-last) < minStay
	switch {
	case mayBeReturning:
		return returnStay
	case d.cluster.Condition().CutOff, d.cluster.Condition().Stalling:
		return minStay
	}
	return 0
}

// dismiss makes the client leave, and returns reason, with which the caller should reject the client's request, if any.
// A JSON link is not closed, so that rejection is all that a JSON client notices. During the client's grace period, it
// does nothing and returns nil.
func (c *Client) dismiss(reason *rpcerr.Error) *rpcerr.Error {
	if time.Now().Before(c.stayUntil) {
		return nil
	}
	c.director.dismissedAt.Store(c.director.node.Clock())
	c.link.Dismiss(reason)
	return reason
}
