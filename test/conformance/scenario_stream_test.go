package conformance_test

import (
	"context"
	"encoding/json"
	"strings"
	"sync"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

// collect requests a stream and returns its items and how it ended.
func (c *cell) collect(r request) ([]json.RawMessage, response) {
	c.Helper()
	items := []json.RawMessage{}
	r.onItem = func(item json.RawMessage) { items = append(items, item) }
	end := c.do(r)
	return items, end
}

// wantItems checks that a stream delivers exactly these items and succeeds.
func (c *cell) wantItems(r request, want []int) {
	c.Helper()
	items, end := c.collect(r)
	c.wantJSON(end.Err, nil)
	c.wantJSON(items, want)
}

// startStream requests a stream and discards its items. The channel gets a value at the first.
func (c *cell) startStream(r request) (pending, <-chan bool) {
	began := make(chan bool, 1)
	signal := sync.OnceFunc(func() { began <- true })
	r.onItem = func(json.RawMessage) { signal() }
	return c.start(r), began
}

// numbers returns the items of count(n).
func numbers(n int) []int {
	list := make([]int, n)
	for i := range list {
		list[i] = i
	}
	return list
}

func streamOrder(c *cell) {
	c.wantItems(call("count", 150, false), numbers(150)) // more than the windows of two hops
	c.wantItems(call("count", 0, false), []int{})
}

func streamLong(c *cell) {
	const count = 600 // more than the first window and the one that follows it
	c.wantItems(call("count", count, false), numbers(count))
}

func streamLargeItem(c *cell) {
	const size = 1<<20 + 1 // above the first window
	items, end := c.collect(call("repeat", "x", size))
	c.wantJSON(end.Err, nil)
	c.wantJSON(items, []string{strings.Repeat("x", size)})
}

func streamWithMemoryLimit(c *cell) {
	const streams, items, size = 3, 4, 128 << 10
	c.ownCluster(mpreg.Config{MemoryLimitBytes: 1 << 40})
	last := make(chan json.RawMessage, streams)
	for range streams {
		p := c.newProbe()
		p.floodItemBytes = size
		r := call("flood", p.key)
		received := 0
		r.onItem = func(item json.RawMessage) {
			received++
			if received == items {
				last <- item
			}
		}
		defer c.start(r).cancel()
	}
	for range streams {
		c.wantJSON(testkit.Within(c, "the items of a stream", last), strings.Repeat("x", size))
	}
}

func streamConversions(c *cell) {
	c.wantResult(c.do(call("count", 3, false)), []int{0, 1, 2})
	c.wantItems(call("add", 1, 2), []int{3})
	c.wantJSON(c.do(graph(
		step("list", "count", 3, false),
		step("whole", "identity", ref{"list"}),
		step("part", "identity", ref{"list", "2"}),
	)).Results, map[string]any{"whole": []int{0, 1, 2}, "part": 2})
}

func streamError(c *cell) {
	items, end := c.collect(call("count", 2, true))
	c.wantJSON(items, []int{0, 1})
	c.wantError(end, outOfPaper, yes)
	c.wantJSON(end.Err.Message, "out of paper")
	c.wantDetails(end, details{"function": "count", "node": c.executingNode().Name()})
}

func streamBackpressure(c *cell) {
	p, reader := c.newProbe(), c.newProbe()
	reading, beginReading := context.WithCancel(c.Context())
	defer beginReading()
	if c.caller.name == stubsCaller {
		// A stub reads up to two batches of 128 KiB ahead of its caller. If that consumes a quarter of the window,
		// in items or in bytes, the stub counts as a reader that keeps up, and windows may grow to their limit.
		// With larger items and only one of them in the first batch, the windows keep their initial size.
		p.floodItemBytes = 16 << 10
		p.resumeFlood = reading.Done()
	}
	maxAhead := int64(4 << 20 / p.floodItemBytes) // initial windows, pipes and socket buffers together hold far less
	r := call("flood", p.key)
	r.onItem = func(json.RawMessage) {
		beginReading()
		<-reader.released.Done()
	}
	c.startRunning(r, p)
	testkit.Eventually(c, "the first item arrives", func() bool { return reading.Err() != nil })

	// The function has stalled if it makes no progress during a whole other call.
	var ahead int64
	testkit.Eventually(c, "the function stalls", func() bool {
		ahead = p.yielded.Load()
		c.wantUsable()
		if ahead > maxAhead {
			c.Fatalf("the function is %d items ahead of its caller", ahead)
		}
		return ahead > 0 && p.yielded.Load() == ahead
	})
	reader.release()
	testkit.Eventually(c, "the function resumes", func() bool { return p.yielded.Load() > ahead })
}

func streamCallerLeaves(c *cell) {
	p := c.newProbe()
	req, began := c.startStream(call("flood", p.key))
	testkit.Within(c, "the first item", began)
	req.cancel()
	c.wantError(c.await(req), mpreg.Canceled, maybe, yes)
	c.awaitDone(<-p.started)
	testkit.Eventually(c, "the function returns", func() bool { return p.released.Err() != nil })
}

// streamInterruptedRead has a stream that never ends. Callers without a readTimeout reach its deadline.
func streamInterruptedRead(c *cell) {
	p := c.newProbe()
	r := call("trickle", p.key)
	r.timeout, r.readTimeout = time.Second, 100*time.Millisecond
	req, _ := c.startStream(r)
	if got := c.await(req); got.Err == nil || got.Err.Code != mpreg.Canceled && got.Err.Code != mpreg.DeadlineExceeded {
		c.Errorf("got %v, want the stream to fail", got)
	}
}

func streamLostExecutor(c *cell) {
	c.ownCluster(mpreg.Config{})
	p := c.newProbe()
	req, began := c.startStream(call("trickle", p.key))
	testkit.Within(c, "the first item", began)
	testkit.Within(c, "the run", p.started)
	c.addHost()
	c.host.crash()
	c.wantError(c.await(req), mpreg.Unavailable, yes)
	c.wantRuns(p, 1)
}
