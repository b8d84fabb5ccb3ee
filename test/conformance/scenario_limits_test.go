package conformance_test

import (
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

func (c *cell) wantLimit(got response, limit, executed string) {
	c.Helper()
	c.wantError(got, mpreg.ResourceExhausted, executed)
	c.wantDetails(got, details{"limit": limit})
}

func limitInFlight(c *cell) {
	c.ownCluster(mpreg.Config{MaxInFlight: 1})
	wantRoomForOne(c, "in_flight", "")
}

func limitInFlightBytes(c *cell) {
	c.ownCluster(mpreg.Config{MaxInFlightBytes: 32 << 10})
	wantRoomForOne(c, "in_flight_bytes", strings.Repeat("x", 20<<10))
}

// limitMemory gives a node less memory than its process uses already.
func limitMemory(c *cell) {
	c.ownCluster(mpreg.Config{MemoryLimitBytes: 1 << 20, MaxLinks: 100})
	wantRoomForOne(c, "in_flight", "")
	c.wantJSON(c.entry.Status().MemoryRejections > 0, true)
}

// wantRoomForOne checks that the entry node runs only one request with this payload at a time.
func wantRoomForOne(c *cell, limit, payload string) {
	first, second := c.newProbe(), c.newProbe()
	req, _ := c.startRunning(call("block-with", first.key, payload), first)
	c.wantLimit(c.do(call("record", second.key, payload)), limit, no)
	status := c.entry.Status()
	full := slices.ContainsFunc(status.Symptoms, func(s mpreg.Symptom) bool { return s.Subject == "in_flight" })
	c.wantJSON(full, limit == "in_flight" && status.MemoryRejections == 0) // the symptom is only for MaxInFlight
	// A client that is over its memory quota gets no lists, and built-in functions have no stubs.
	if full && c.caller.name != stubsCaller {
		c.wantJSON(c.do(call("mpreg.describe", "record")).Err, nil)
	}
	c.wantRuns(second, 0)
	first.release()
	c.wantResult(c.await(req), "done")
	c.awaitIdle()
	c.wantResult(c.do(call("record", second.key, payload)), "done")
}

func limitConcurrent(c *cell) {
	const queued = 4
	p := c.newProbe()
	r := call("block-serially", p.key)
	first, _ := c.startRunning(r, p)
	responses := make(chan response, queued+1)
	for range queued + 1 {
		c.requests.Go(func() { responses <- c.send(c.ctx, r) })
	}
	c.wantLimit(testkit.Within(c, "the rejection", responses), "max_concurrent", no)
	c.wantRuns(p, 1)
	p.release()
	c.wantResult(c.await(first), "done")
	for range queued {
		c.wantResult(testkit.Within(c, "a queued call", responses), "done")
	}
	c.wantRuns(p, 1+queued)
}

func limitConcurrentAfterTimeout(c *cell) {
	withTimeout := func(p *probe, timeout time.Duration) response {
		r := call("block-stubbornly-serially", p.key)
		r.timeout = timeout
		return c.do(r)
	}
	var first *probe
	c.withTimeLimit(func(limit time.Duration) bool {
		first = c.newProbe()
		c.wantError(withTimeout(first, limit), mpreg.DeadlineExceeded, no, maybe)
		if first.runs.Load() == 0 {
			first.release()
			return false
		}
		return true
	})
	c.awaitDone(<-first.started)

	second := c.newProbe()
	second.release()
	if got := withTimeout(second, 50*time.Millisecond); got.Err == nil {
		c.Errorf("got %v while the first call is still running", got)
	}
	c.wantRuns(second, 0)
	first.release()
	testkit.Eventually(c, "the slot is free", func() bool { return withTimeout(second, 0).Err == nil })
}

const maxMessageBytes = 32 << 10 // large enough for a worker's registrations

func limitRequestSize(c *cell) {
	c.ownCluster(mpreg.Config{MaxMessageBytes: maxMessageBytes})
	p := c.newProbe()
	c.wantLimit(c.do(call("record", p.key, strings.Repeat("x", maxMessageBytes))), "message_bytes", no)
	c.wantRuns(p, 0)
	c.wantUsable()
}

func limitResultSize(c *cell) {
	c.ownCluster(mpreg.Config{MaxMessageBytes: maxMessageBytes})
	c.wantLimit(c.do(call("repeat", "x", maxMessageBytes)), "message_bytes", yes)
	c.wantUsable()
}

func limitArguments(c *cell) {
	const maxEntries = 1 << 20
	r := call("add")
	r.commands[0].Args = slices.Repeat([]json.RawMessage{encode(0)}, maxEntries+1)
	c.wantLimit(c.do(r), "entries", no)
	c.wantUsable()
}
