package steering

import (
	"time"

	"github.com/mpreg/mpreg/internal/rpcerr"
)

// A client that does not follow moves can only be dismissed. It then drops its connection before it has another, and may find
// none but this node. So if it has connected while the node was in trouble, it stays for minStay. If it may be a dismissed
// one that has come back, it stays for returnStay.
const (
	minStay    = 10 * time.Second
	returnStay = 5 * time.Minute
)

// stayOf returns the time for which a new client that does not follow moves is not dismissed.
func (d *Director) stayOf() time.Duration {
	switch last := d.dismissedAt.Load(); {
	case last != 0 && time.Duration(d.node.Clock()-last) < minStay:
		return returnStay
	case d.cluster.Condition().CutOff, d.cluster.Condition().Stalling:
		return minStay
	}
	return 0
}

// dismiss makes such a client leave, unless it must stay. It returns reason if it did, and otherwise nil.
func (c *Client) dismiss(reason *rpcerr.Error) *rpcerr.Error {
	if time.Now().Before(c.stayUntil) {
		return nil
	}
	c.director.dismissedAt.Store(c.director.node.Clock())
	c.link.Dismiss(reason)
	return reason
}
