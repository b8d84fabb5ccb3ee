package conformance_test

import (
	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// crashPeer crashes a node, and waits until the entry node knows.
func (c *cell) crashPeer(n *node) {
	n.crash()
	testkit.Eventually(c, "the peer is dead", func() bool { return nodetest.StateAt(c.entry.Server, n.ID()) == mpreg.MemberDead })
}

func isolatedCoordinator(c *cell) {
	c.ownCluster(mpreg.Config{})
	c.crashPeer(c.addNode(settings{}, false))
	got := c.do(graph(atAny("last-loc", "shard=*")))
	c.wantResult(got, shards)
	c.wantLeftOut(got, "each shard=* unavailable")
}

func outageBeforeJoin(c *cell) {
	c.ownCluster(mpreg.Config{})
	doomed := c.addNode(settings{}, false)
	testkit.Must(c, doomed.Register(c.nameOf("missing"), func() {}))
	c.awaitCatalogs()
	c.crashPeer(doomed)
	c.entry = c.startNode(settings{}, false)
	c.connect(c.endpoint(callerToken))
	got := c.do(call("missing"))
	c.wantError(got, mpreg.Unavailable, no)
	c.wantDetails(got, details{"lost": true})

	// Callers also need that detail to recognize an outage behind another function.
	got = c.do(call("nested", c.nameOf("missing"), ""))
	c.wantError(got, mpreg.Unavailable, yes)
	source := got.Err.Details
	if cause, ok := source["cause"].(map[string]any); ok {
		source, _ = cause["details"].(map[string]any)
	}
	c.wantJSON(source["lost"], true)
}

func outsiderAtSeed(c *cell) {
	outsider := nodetest.Serve(c.T, mpreg.Config{})
	testkit.Must(c, outsider.Register(c.nameOf("missing"), func() {}))
	c.ownCluster(mpreg.Config{Peers: []string{outsider.URL()}})
	testkit.Eventually(c, "the seed is rejected", func() bool { return c.entry.Status().Seeds[0].Error != "" })
	c.wantError(c.do(call("missing")), mpreg.Unavailable, no)
	c.wantJSON(outsider.Status().Members.Alive, 1)
}

func listingByPrefix(c *cell) {
	r := call("mpreg.functions")
	r.headers = map[string]string{"mpreg.call.prefix": "no-such-service/"}
	c.wantResult(c.send(c.ctx, r), []any{})
}
