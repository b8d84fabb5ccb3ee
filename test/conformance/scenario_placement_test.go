package conformance_test

import (
	"fmt"
	"slices"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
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

func shardedFunction(c *cell) {
	c.ownCluster(mpreg.Config{})
	c.addHost()
	p := c.newProbe()
	c.wantError(c.do(graph(step("write", "block-sharded", p.key))), mpreg.InvalidRequest, no)
	c.wantRuns(p, 0)

	var commands []command
	for i := range 4 { // a key that is only a hint would move from the third on
		commands = append(commands, step(fmt.Sprint("write-", i), "block-sharded", p.key))
		commands[i].Key = "ada"
	}
	req, first := c.startRunning(graph(commands...), p)
	p.release()
	for range len(commands) - 1 {
		if r := testkit.Within(c, "a run", p.started); r.host != first.host {
			c.Fatal("the key ran on two executors")
		}
	}
	if got := c.await(req); got.Err != nil || len(got.Results) != len(commands) {
		c.Fatalf("got %v, want %d results", got, len(commands))
	}
}

func movedStream(c *cell) {
	const keys = 20 // each moves with a probability of one half
	cfg := mpreg.Config{DrainTimeout: 500 * time.Millisecond}
	c.ownCluster(cfg)
	if c.executor == remote { // so far, only the entry node has that timeout
		testkit.Must(c, c.executingNode().UnregisterAndWait(c.ctx, "trickle-sharded"))
		c.host = c.addNode(settings{config: cfg}, true)
	}
	p := c.newProbe()
	defer p.release()
	ends := make(chan response, keys)
	for key := range keys {
		r := call("trickle-sharded", p.key)
		r.key = fmt.Sprint("room-", key)
		req, began := c.startStream(r)
		testkit.Within(c, "the first item", began)
		testkit.Within(c, "the run", p.started)
		go func() { ends <- <-req.response }()
	}
	c.addHost()
	got := testkit.Within(c, "the end of a stream", ends)
	c.wantError(got, mpreg.Unavailable, yes)
	c.wantDetails(got, details{"moved": true})
	p.release()
	for range keys - 1 {
		testkit.Within(c, "the end of the other streams", ends)
	}
}

func weightedProvider(c *cell) {
	c.ownCluster(mpreg.Config{})
	canary := c.addNode(settings{config: mpreg.Config{Weight: "100%"}}, true)
	wantCanary := func(when string, want bool) {
		for range 10 {
			p := c.newProbe()
			req, r := c.startRunning(call("block", p.key), p)
			p.release()
			c.wantResult(c.await(req), "done")
			if got := r.host == host(canary); got != want {
				c.Fatalf("%s: the call ran on the weighted node: %t, want %t", when, got, want)
			}
		}
	}
	wantCanary("at 100%", true)
	testkit.Must(c, canary.SetWeight("0%"))
	testkit.Eventually(c, "the entry node knows the new weight", func() bool {
		return slices.ContainsFunc(c.entry.Members(), func(m mpreg.Member) bool { return m.Weight == "0%" })
	})
	wantCanary("at 0%", false)
}
