package conformance_test

import (
	"slices"
	"strings"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

func joiningCoordinator(c *cell) {
	c.ownCluster(mpreg.Config{})
	c.entry = c.startNode(settings{}, false)
	c.connect(c.endpoint(callerToken))
	c.wantUsable()
}

func readyReplacement(c *cell) {
	c.ownCluster(mpreg.Config{})
	replacement := c.startNode(settings{}, true)
	testkit.Eventually(c, "the replacement is ready", func() bool { return replacement.Status().Ready })
	c.host.drain(c.T)
	c.wantUsable()
}

func workerMoves(c *cell) {
	c.ownCluster(mpreg.Config{LameDuck: time.Second})
	stopping, w := c.entry, c.host.(*sdkWorker)
	c.entry = c.addNode(settings{}, false)
	c.connect(c.endpoint(callerToken))
	p := c.newProbe()
	req, _ := c.startRunning(graph(step("leader", "block", p.key), step("follower", "record", c.newProbe().key, ref{"leader"})), p)

	dials := len(stopping.network.connections())
	stopping.stop()
	testkit.Eventually(c, "the worker has come back twice", func() bool { return len(stopping.network.connections()) >= dials+2 })
	if n := stopping.Status().LinkKinds.Workers; n != 1 {
		c.Errorf("the stopping node has %d workers, want 1", n)
	}
	c.wantUsable()
	w.proxy.Redirect(c.entry.URL())
	w.node = c.entry.Server
	testkit.Eventually(c, "the worker has moved", w.registered)
	c.wantUsable()
	if !slices.ContainsFunc(stopping.Functions(), func(f mpreg.FunctionInfo) bool { return f.Name == w.marker() }) {
		c.Error("the worker no longer serves on the stopping node")
	}
	stopping.endLameDuck()
	testkit.Eventually(c, "the node drains", func() bool { return stopping.Ready(c.ctx) != nil })
	c.wantUsable()
	p.release()
	if resp := c.await(req); resp.Err != nil {
		c.Errorf("a graph that began before the move: %v", resp)
	}
	testkit.Must(c, stopping.wait())
}

func brokenConnection(c *cell) {
	c.ownCluster(mpreg.Config{})
	p := c.newProbe()
	req, _ := c.startRunning(call("block-idempotent", p.key), p)
	for _, conn := range c.executingNode().network.connections() {
		_ = conn.Close()
	}
	if _, early := c.awaitRun(req, p); early != nil {
		c.Fatalf("the call was not retried on its only provider: %v", early)
	}
	p.release()
	c.wantResult(c.await(req), "done")
}

func chainInDrain(c *cell) {
	c.ownCluster(mpreg.Config{})
	leader, follower := c.newProbe(), c.newProbe()
	req, _ := c.startRunning(graph(
		step("leader", "block", leader.key),
		step("follower", "record", follower.key, ref{"leader"}),
	), leader)
	spare := c.addHost()
	c.host.drain(c.T)
	leader.release()
	c.wantResult(c.await(req), "done")
	if ran := <-follower.started; ran.host != spare {
		c.Error("the draining node started another command")
	}
}

func resultOutlivesHolder(c *cell) {
	const size = 65 << 10
	c.ownCluster(mpreg.Config{})
	holder, slow, large := c.executingNode(), c.newProbe(), c.newProbe()
	holder.Unregister("block")
	c.entry.MustRegister("block", func() int {
		<-slow.released.Done()
		return 1
	})
	req, _ := c.startRunning(graph(
		step("large", "block-then-fill", large.key, size),
		step("slow", "block"),
		step("both", "repeat", ref{"large"}, ref{"slow"}),
	), large)
	large.release()
	testkit.Eventually(c, "the result is stored", func() bool { return holder.Status().InFlight == 0 })
	spare := c.startNode(settings{}, true)
	testkit.Eventually(c, "the spare is ready", func() bool { return spare.Status().Ready })
	holder.drain(c.T)
	testkit.Must(c, holder.wait())
	slow.release()
	c.wantResult(c.await(req), strings.Repeat("x", size))
}
