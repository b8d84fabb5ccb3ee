package conformance_test

import (
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

// connectWithSpare gives the cell a new client that is on the entry node, and knows the URL of spare too.
func (c *cell) connectWithSpare(spare *node) {
	spare.network.refusesAccepts.Store(true) // or a slow machine could connect to it first
	defer spare.network.refusesAccepts.Store(false)
	e := c.endpoint(callerToken)
	e.urls = append(e.urls, spare.URL())
	c.connect(e)
	c.wantUsable()
}

func (n *node) clients() int {
	links := n.Status().LinkKinds
	return links.Clients + links.JSONClients
}

// untilMoved repeats a scenario until it reports that a client has moved. If the machine stalls, the other node may count
// as no better, or accept the client too late.
func (c *cell) untilMoved(attempt func() bool) {
	c.Helper()
	for range 8 {
		if attempt() {
			return
		}
	}
	c.Fatal("no client has moved")
}

func leavesCutOffNode(c *cell) {
	c.untilMoved(func() bool {
		c.ownCluster(mpreg.Config{})
		host := c.executingNode()
		third := c.addNode(settings{}, false)
		testkit.Eventually(c, "the host is ready", func() bool { return host.Status().Ready })
		c.connectWithSpare(host)
		c.entry.network.refusesAccepts.Store(true)
		c.entry.network.refusesDials.Store(true)
		testkit.Eventually(c, "the node is isolated", func() bool {
			host.network.disconnect(c.entry.network)
			third.network.disconnect(c.entry.network)
			return c.entry.Status().Isolated
		})
		p := c.newProbe()
		if got := c.do(call("record", p.key, 0)); got.Err != nil {
			c.Log(got)
			return false
		}
		c.wantRuns(p, 1)
		c.wantError(c.do(call("missing")), mpreg.Unavailable, no)
		return true
	})
}

func leavesPausingNode(c *cell) {
	c.untilMoved(func() bool {
		c.cluster = startCluster(c.T, c.path, settings{pausable: true})
		spare := c.addNode(settings{}, false)
		c.connectWithSpare(spare)
		p := c.newProbe()
		running, _ := c.startRunning(call("block", p.key), p)
		for i := 0; i < 4 && spare.clients() == 0; i++ {
			c.entry.network.pause(1800 * time.Millisecond)
		}
		p.release()
		if spare.clients() == 0 || c.await(running).Err != nil { // a stall may have prolonged a pause beyond any timeout
			return false
		}
		c.wantUsable()
		testkit.Eventually(c, "the first connection has closed", func() bool { return c.entry.clients() == 0 })
		return true
	})
}

func spreadsAfterJoin(c *cell) {
	c.untilMoved(func() bool {
		c.ownCluster(mpreg.Config{})
		spare := c.addNode(settings{}, false)
		p := c.newProbe()
		var running []pending
		for range 2 {
			c.connectWithSpare(spare)
			req, _ := c.startRunning(call("block", p.key), p)
			running = append(running, req)
		}
		c.addNode(settings{}, false)
		end := time.Now().Add(5 * spreadTime)
		testkit.Eventually(c, "a client has moved, or had time to", func() bool { return spare.clients() > 0 || time.Now().After(end) })
		p.release()
		for _, req := range running {
			c.wantResult(c.await(req), "done")
		}
		if spare.clients() == 0 {
			return false
		}
		testkit.Eventually(c, "each node has one client", func() bool { return c.entry.clients() == 1 && spare.clients() == 1 })
		c.wantUsable()
		c.wantRuns(p, 2)
		return true
	})
}

func leavesCrashedNode(c *cell) {
	const calls = 130 // more than the retry budget
	c.ownCluster(mpreg.Config{})
	c.connectWithSpare(c.executingNode())
	p := c.newProbe()
	p.started = make(chan run, 3*calls)
	r := call("block", p.key)
	r.idempotent = true
	running := make([]pending, calls)
	for i := range running {
		running[i], _ = c.startRunning(r, p)
	}
	c.entry.crash()
	p.release()
	for _, req := range running {
		c.wantResult(c.await(req), "done")
	}
}

// connectThroughProxy gives the cell a new cluster, and a client that reaches the entry node through a proxy and knows the
// executing node too. Close the proxy first, or closing the client would wait for the entry node.
func (c *cell) connectThroughProxy() *testkit.Proxy {
	c.ownCluster(mpreg.Config{})
	spare := c.executingNode()
	e := c.endpoint(callerToken)
	proxy := testkit.NewProxy(c, e.urls[0])
	e.urls = []string{proxy.URL, spare.URL()}
	spare.network.refusesAccepts.Store(true) // or a slow machine could connect to it first
	defer spare.network.refusesAccepts.Store(false)
	c.connect(e)
	c.wantUsable()
	return proxy
}

func leavesSilentNode(c *cell) {
	testkit.Slow(c)
	proxy := c.connectThroughProxy()
	defer proxy.Close()
	p := c.newProbe()
	r := call("block", p.key)
	r.idempotent = true
	req, first := c.startRunning(r, p)
	proxy.Freeze()
	if _, early := c.awaitRun(req, p); early != nil {
		c.Fatalf("the call was not sent to the other node: %v", early)
	}
	if first.ctx.Err() != nil {
		c.Error("the second attempt has waited for the end of the first")
	}
	p.release()
	c.wantResult(c.await(req), "done")
}

// recoversFromSilence has two idempotent calls. The first attempt of the older one is ahead of its hedge. The newer one is sent
// into the silence, so its hedge is ahead. A stall of the machine can change either, so the scenario may be repeated.
func recoversFromSilence(c *cell) {
	testkit.Slow(c)
	c.untilMoved(func() bool {
		proxy := c.connectThroughProxy()
		defer proxy.Close()
		older, newer := c.newProbe(), c.newProbe()
		defer older.release()
		defer newer.release()
		olderCall, newerCall := call("block", older.key), call("block", newer.key)
		olderCall.idempotent, newerCall.idempotent = true, true

		olderRequest, olderFirst := c.startRunning(olderCall, older)
		testkit.Delay(4 * time.Second)
		resume := proxy.Pause()
		defer resume()
		newerRequest := c.start(newerCall)
		olderHedge, early := c.awaitRun(olderRequest, older)
		if early != nil {
			c.Fatalf("the older call was not sent to the other node: %v", early)
		}
		newerHedge, early := c.awaitRun(newerRequest, newer)
		if early != nil {
			c.Fatalf("the newer call was not sent to the other node: %v", early)
		}

		resume()
		end := time.Now().Add(5 * time.Second)
		testkit.Eventually(c, "the older hedge has ended, or had time to", func() bool {
			return olderHedge.ctx.Err() != nil || time.Now().After(end)
		})
		testkit.Delay(time.Second) // the other attempts must outlast the client's next check
		if olderHedge.ctx.Err() == nil || olderFirst.ctx.Err() != nil || newerHedge.ctx.Err() != nil {
			c.Logf("older call: %v; its hedge: %v; newer hedge: %v", olderFirst.ctx.Err(), olderHedge.ctx.Err(), newerHedge.ctx.Err())
			return false
		}
		older.release()
		newer.release()
		c.wantResult(c.await(olderRequest), "done")
		c.wantResult(c.await(newerRequest), "done")
		return true
	})
}
