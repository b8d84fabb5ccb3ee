package conformance_test

import (
	"context"
	"strconv"
	"strings"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

// otherCaller connects a Go client that reaches the same functions as the cell's caller.
func (c *cell) otherCaller() sendFunc {
	if c.caller.name == stubsCaller {
		return connectStubs(c.T, c.endpoint(callerToken))
	}
	return connectGoJSON(c.T, c.endpoint(callerToken))
}

func blockedFunction(c *cell) {
	// A node may run a function on its read loop once enough calls have been fast.
	warmUp := c.otherCaller()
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

func queueFilledByOthers(c *cell) {
	const admitted = 5
	heavy, theirs := c.otherCaller(), c.newProbe()
	responses := make(chan response, admitted+1)
	for range admitted + 1 {
		c.requests.Go(func() { responses <- heavy(c.ctx, call("block-serially", theirs.key)) })
	}
	c.wantLimit(testkit.Within(c, "the rejection", responses), "max_concurrent", no)

	ours := c.newProbe()
	ours.release()
	req := c.start(call("block-serially", ours.key))
	c.wantLimit(testkit.Within(c, "the call that makes room", responses), "max_concurrent", no)
	theirs.release()
	c.wantResult(c.await(req), "done")
	for range admitted - 1 {
		c.wantResult(testkit.Within(c, "a queued call", responses), "done")
	}
	c.wantRuns(theirs, admitted-1)
}

func largeResultOfOthers(c *cell) {
	const size = 72 << 10 // more than one client's share of unread results
	c.ownCluster(mpreg.Config{MaxInFlightBytes: 512 << 10})
	other, p := c.otherCaller(), c.newProbe()
	p.release()
	c.wantJSON(other(c.ctx, call("block-then-fill", p.key, size)).Err, nil)

	p = c.newProbe()
	for range 3 { // all must run at once
		c.startRunning(call("block-then-fill", p.key, 1), p)
	}
}

func graphBesideBatch(c *cell) {
	const size = 72 << 10
	c.ownCluster(mpreg.Config{MaxInFlightBytes: 1 << 20, MaxParallel: 10})
	pairs := func(n int, key string, size int) request {
		r := graph()
		for i := range n {
			name := strconv.Itoa(i)
			r.commands = append(r.commands, step("fill"+name, "block-then-fill", key, size), step("copy"+name, "identity", ref{"fill" + name}))
		}
		return r
	}
	other, quick, slow := c.otherCaller(), c.newProbe(), c.newProbe()
	quick.release()
	c.wantJSON(other(c.ctx, pairs(1, quick.key, size)).Err, nil)
	c.requests.Go(func() { other(c.ctx, pairs(10, slow.key, size)) })
	testkit.Within(c, "the start of the batch", slow.started)
	c.wantJSON(c.do(pairs(1, quick.key, 1)).Err, nil)
	slow.release()
}

// mixedSizes has results that are inlined, pooled and chunked, whose memory others reuse.
func mixedSizes(c *cell) {
	sizes := []int{3, 5 << 10, 40 << 10, 70 << 10, 200 << 10}
	for _, letter := range []string{"a", "b"} {
		requests := make([]pending, len(sizes))
		for i, size := range sizes {
			requests[i] = c.start(call("repeat", letter+strconv.Itoa(i), size/2))
		}
		for i, size := range sizes {
			c.wantResult(c.await(requests[i]), strings.Repeat(letter+strconv.Itoa(i), size/2))
		}
	}
}

func isolatedContext(c *cell) {
	type key struct{}
	c.ownCluster(mpreg.Config{})
	callers := c.executingNode().Client()
	leaks := func(ctx context.Context, _ any) bool {
		return ctx.Value(key{}) != nil || mpreg.FromContext(ctx) == callers
	}
	testkit.Must(c, c.executingNode().Replace("identity", leaks))
	ctx := mpreg.NewContext(context.WithValue(c.ctx, key{}, "value"), callers)
	c.wantResult(c.send(ctx, call("identity", nil)), false)
}
