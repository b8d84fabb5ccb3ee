package conformance_test

import "github.com/mpreg/mpreg"

func blockedFunction(c *cell) {
	// A node may run a function on its read loop once enough calls have been fast.
	warmUp := connectGoJSON(c.T, c.endpoint(callerToken))
	for range 40 {
		p := c.newProbe()
		p.release()
		c.wantResult(warmUp(c.ctx, call("block", p.key)), "done")
	}
	p := c.newProbe()
	req, _ := c.startRunning(call("block", p.key), p)
	c.wantUsable()
	p.release()
	c.wantResult(c.await(req), "done")
}

func largeResultOfOthers(c *cell) {
	const size = 72 << 10 // more than one client's share of unread results
	c.ownCluster(mpreg.Config{MaxInFlightBytes: 512 << 10})
	other, p := connectGoJSON(c.T, c.endpoint(callerToken)), c.newProbe()
	p.release()
	c.wantJSON(other(c.ctx, call("block-then-fill", p.key, size)).Err, nil)

	p = c.newProbe()
	for range 3 { // all must run at once
		c.startRunning(call("block-then-fill", p.key, 1), p)
	}
}
