package conformance_test

import (
	"fmt"

	"github.com/mpreg/mpreg"
)

func wideRetry(c *cell) {
	const width = 150 // more than the retry budget covers
	c.ownCluster(mpreg.Config{})
	p := c.newProbe()
	var commands []command
	for i := range width {
		commands = append(commands, step(fmt.Sprint("call-", i), "block-idempotent", p.key))
	}
	req := c.start(graph(commands...))
	awaitRuns := func(on host) {
		for i := range width {
			if r, early := c.awaitRun(req, p); r.host != on {
				c.Fatalf("only %d of %d calls ran on the expected executor: %v", i, width, early)
			}
		}
	}
	awaitRuns(c.host)
	spare := c.addHost()
	c.host.crash()
	awaitRuns(spare)
	p.release()
	if got := c.await(req); got.Err != nil || len(got.Results) != width {
		c.Fatalf("got %v, want %d results", got, width)
	}
	c.wantRuns(p, 2*width)
}

func hangingProvider(c *cell) {
	const calls, tolerated = 24, 2
	c.ownCluster(mpreg.Config{})
	healthy := c.addHost()
	var finish []func()
	for range calls {
		p := c.newProbe()
		req, r := c.startRunning(call("block", p.key), p)
		end := func() {
			p.release()
			c.wantResult(c.await(req), "done")
		}
		if r.host == healthy {
			end()
		} else {
			finish = append(finish, end)
		}
	}
	if len(finish) > tolerated {
		c.Errorf("%d of %d calls hang", len(finish), calls)
	}
	for _, end := range finish {
		end()
	}
}
