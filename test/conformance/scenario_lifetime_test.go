package conformance_test

import (
	"strings"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

func deadlinePropagates(c *cell) {
	p := c.newProbe()
	for _, r := range []request{call("block", p.key), call("nested", "block", p.key)} {
		r.timeout = time.Hour
		earliest := time.Now().Add(r.timeout - time.Second) // hops may round down
		_, running := c.startRunning(r, p)
		latest := time.Now().Add(r.timeout + time.Second)
		if deadline, _ := running.ctx.Deadline(); deadline.Before(earliest) || deadline.After(latest) {
			c.Errorf("%s: the deadline is %v, want between %v and %v", r.commands[0].Fun, deadline, earliest, latest)
		}
	}
}

func deadlineExpires(c *cell) {
	c.withTimeLimit(func(limit time.Duration) bool {
		p := c.newProbe()
		r := call("block-stubbornly", p.key)
		r.timeout = limit
		got := c.do(r)
		if p.runs.Load() == 0 {
			c.wantError(got, mpreg.DeadlineExceeded, no, maybe)
			return false
		}
		c.wantError(got, mpreg.DeadlineExceeded, maybe)
		c.awaitDone(<-p.started)
		return true
	})
}

func deadlineWithFrozenNode(c *cell) {
	e := c.endpoint(callerToken)
	proxy := testkit.NewProxy(c, e.urls[0])
	defer proxy.Close() // or closing the client would wait for the node
	e.urls = []string{proxy.URL}
	c.connect(e)
	c.wantUsable()
	proxy.Freeze()
	r := call("add", 1, 2)
	r.timeout = 50 * time.Millisecond
	c.wantError(c.do(r), mpreg.DeadlineExceeded, no, maybe)
}

func cancelCall(c *cell) {
	for _, fun := range []string{"block", "block-stubbornly"} {
		p := c.newProbe()
		wantCancellation(c, call(fun, p.key), p)
	}
}

func cancelNested(c *cell) {
	p := c.newProbe()
	wantCancellation(c, call("nested", "block", p.key), p)
}

func wantCancellation(c *cell, r request, p *probe) {
	req, running := c.startRunning(r, p)
	req.cancel()
	c.wantError(c.await(req), mpreg.Canceled, maybe, yes)
	c.awaitCanceled(running)
	c.wantRuns(p, 1)
	c.wantUsable()
}

func cancelByDisconnect(c *cell) {
	c.ownCluster(mpreg.Config{})
	older := c.entry.network.connections()
	c.connect(c.endpoint(callerToken))
	p := c.newProbe()
	req, running := c.startRunning(call("block", p.key), p)
	for _, conn := range c.entry.network.connections()[len(older):] {
		_ = conn.Close()
	}
	c.wantError(c.await(req), mpreg.Unavailable, maybe)
	c.awaitCanceled(running)
	c.wantRuns(p, 1)
}

func drainCoordinator(c *cell) {
	const size = 72 << 10 // more than one write, so that the drain must wait for the last
	c.ownCluster(mpreg.Config{})
	accepted, late := c.newProbe(), c.newProbe()
	req, _ := c.startRunning(call("block-then-fill", accepted.key, size), accepted)
	c.entry.drain(c.T)
	c.wantError(c.do(call("record", late.key, nil)), mpreg.Unavailable, no)
	accepted.release()
	c.wantResult(c.await(req), strings.Repeat("x", size))
	testkit.Must(c, c.entry.wait())
	c.wantRuns(accepted, 1)
	c.wantRuns(late, 0)
}

func drainServerClient(c *cell) {
	c.ownCluster(mpreg.Config{})
	p, nested := c.newProbe(), c.newProbe()
	req, running := c.startRunning(call("block", p.key), p)
	c.addNode(settings{}, true)
	host := c.executingNode()
	host.drain(c.T)
	_, err := host.Client().Call(running.ctx, "record", nested.key, nil)
	testkit.Must(c, err)
	if r := <-nested.started; r.host.info(r.ctx).Caller == callerToken {
		c.Error("the call has the identity of the function's caller")
	}
	p.release()
	c.wantResult(c.await(req), "done")
}

func drainExecutor(c *cell) {
	c.ownCluster(mpreg.Config{})
	p := c.newProbe()
	first, _ := c.startRunning(call("block", p.key), p)
	spare := c.addHost()
	c.host.drain(c.T)
	second, running := c.startRunning(call("block", p.key), p)
	if running.host != spare {
		c.Error("the draining executor got a new call")
	}
	p.release()
	c.wantResult(c.await(first), "done")
	c.wantResult(c.await(second), "done")
	c.wantRuns(p, 2)
}

func drainFailover(c *cell) {
	c.ownCluster(mpreg.Config{})
	e := c.endpoint(callerToken)
	e.urls = append(e.urls, c.addNode(settings{}, true).URL())
	c.connect(e)
	p := c.newProbe()
	first, _ := c.startRunning(call("block", p.key), p)
	c.entry.drain(c.T)
	second, _ := c.startRunning(call("block", p.key), p)
	p.release()
	c.wantResult(c.await(first), "done")
	c.wantResult(c.await(second), "done")
	c.wantRuns(p, 2)
}

func drainTimeout(c *cell) {
	c.ownCluster(mpreg.Config{DrainTimeout: time.Millisecond})
	p := c.newProbe()
	req, running := c.startRunning(call("block", p.key), p)
	c.entry.drain(c.T)
	c.wantError(c.await(req), mpreg.Unavailable, maybe, yes)
	c.awaitDone(running)
	if c.entry.wait() == nil {
		c.Error("Serve does not report the abandoned request")
	}
}
