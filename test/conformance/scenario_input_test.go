package conformance_test

import (
	"encoding/json"
	"strings"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

func inputOrder(c *cell) {
	for _, items := range []int{0, 150} {
		p := c.newProbe()
		// Some items are chunked, and small frames must not overtake them.
		source := &producer{items: items, size: func(n int) int { return map[int]int{7: 70 << 10, 100: 200 << 10}[n] }}
		c.wantResult(c.do(source.feeding("consume", p.key, never)), items)
		testkit.Must(c, <-p.inputEnded)
		c.wantRuns(p, 1)
	}
}

func inputList(c *cell) {
	p, parts := c.newProbe(), []part{{N: 0}, {N: 1}}
	c.wantResult(c.do(call("consume", p.key, never, parts)), 2)
	c.wantResult(c.do(graph(step("list", "identity", parts), step("count", "consume", p.key, never, ref{"list"}))), 2)
	c.wantError(c.do(call("consume", p.key, never, 7)), mpreg.InvalidArgument, no)
	c.wantRuns(p, 2)
}

func inputBidirectional(c *cell) {
	replies := make(chan json.RawMessage, 3)
	r := call("mirror")
	r.onItem = func(item json.RawMessage) { replies <- item }
	var got []json.RawMessage
	r.input = func(yield func(json.RawMessage, error) bool) {
		for n := 0; n < 3 && yield(encode(part{N: n}), nil); n++ {
			select {
			case reply := <-replies:
				got = append(got, reply)
			case <-c.ctx.Done():
			}
		}
	}
	c.wantJSON(c.do(r).Err, nil)
	c.wantJSON(got, []int{0, 1, 2})
}

func inputBadItem(c *cell) {
	p := c.newProbe()
	r := call("consume", p.key, never)
	r.input = func(yield func(json.RawMessage, error) bool) {
		_ = yield(encode(part{}), nil) && yield(encode("text"), nil)
	}
	got := c.do(r)
	c.wantError(got, mpreg.InvalidArgument, yes)
	c.wantDetails(got, details{"argument": 2, "item": 1})
	c.wantBrokenInput(p)
}

func inputEarlyReturn(c *cell) {
	source := &producer{items: never}
	c.wantError(c.do(source.feeding("consume-one", c.newProbe().key)), outOfPaper, yes)
	testkit.Eventually(c, "the producer returns", source.returned.Load)
	c.wantUsable()
}

func inputProducerFails(c *cell) {
	gate := c.newProbe()
	req, p := c.startConsuming(stalled(gate, errProducer))
	gate.release()
	c.wantError(c.await(req), mpreg.Canceled, yes, maybe)
	c.wantBrokenInput(p)
	c.wantRuns(p, 1)
}

func inputCanceled(c *cell) {
	req, p := c.startConsuming(stalled(c.newProbe(), nil))
	req.cancel()
	c.wantError(c.await(req), mpreg.Canceled, yes, maybe)
	c.wantBrokenInput(p)
}

func inputDisconnect(c *cell) {
	c.ownCluster(mpreg.Config{})
	older := c.entry.network.connections()
	c.connect(c.endpoint(callerToken))
	wantInputLost(c, func() {
		for _, conn := range c.entry.network.connections()[len(older):] {
			_ = conn.Close()
		}
	})
}

func inputLostCoordinator(c *cell) {
	c.ownCluster(mpreg.Config{})
	wantInputLost(c, c.entry.crash)
}

func wantInputLost(c *cell, disconnect func()) {
	gate := c.newProbe()
	req, p := c.startConsuming(stalled(gate, nil))
	disconnect()
	c.wantBrokenInput(p)
	gate.release() // an HTTP client waits for its request body
	c.wantError(c.await(req), mpreg.Unavailable, yes, maybe)
	c.wantRuns(p, 1)
}

func inputDeadline(c *cell) {
	c.withTimeLimit(func(limit time.Duration) bool {
		p := c.newProbe()
		r := stalled(c.newProbe(), nil).feeding("consume", p.key, never)
		r.timeout = limit
		got := c.do(r)
		if p.consumed.Load() == 0 {
			c.wantError(got, mpreg.DeadlineExceeded, no, maybe, yes)
			return false
		}
		c.wantError(got, mpreg.DeadlineExceeded, maybe, yes)
		c.wantBrokenInput(p)
		return true
	})
}

func inputFailover(c *cell) {
	c.ownCluster(mpreg.Config{})
	p, source := c.newProbe(), &producer{items: 3}
	req, _ := c.startRunning(source.feeding("consume", p.key, 0), p)
	spare := c.addHost()
	c.host.crash()
	if second, early := c.awaitRun(req, p); second.host != spare {
		c.Fatalf("the call was not retried on the spare executor: %v", early)
	}
	c.wantBrokenInput(p) // of the first run
	p.release()
	c.wantResult(c.await(req), 3)
	c.wantRuns(p, 2)
}

func inputLostExecutor(c *cell) {
	c.ownCluster(mpreg.Config{})
	req, p := c.startConsuming(stalled(c.newProbe(), nil))
	c.addHost()
	c.host.crash()
	c.wantError(c.await(req), mpreg.Unavailable, yes)
	c.wantBrokenInput(p)
	c.wantRuns(p, 1)
}

func inputNotHedged(c *cell) {
	c.ownCluster(mpreg.Config{})
	c.addHost()
	p, control := c.newProbe(), c.newProbe()
	r, plain := (&producer{items: 3}).feeding("consume", p.key, 0), call("block-idempotent", control.key)
	r.hedge, plain.hedge = time.Millisecond, time.Millisecond
	req, _ := c.startRunning(r, p)
	c.startRunning(plain, control)
	testkit.Within(c, "the hedge of a later call without input", control.started)
	p.release()
	c.wantResult(c.await(req), 3)
	c.wantRuns(p, 1)
}

func inputClientInterceptor(c *cell) {
	e := c.endpoint(callerToken)
	e.interceptors = []mpreg.Interceptor{retryOnce, rejectFirst(c.nameOf("consume"))}
	c.connect(e)
	wantRetryUntilRead(c)
}

func inputNodeInterceptor(c *cell) {
	interceptors := mpreg.WithInterceptors(retryOnce, rejectFirst(c.nameOf("consume")))
	if c.executor == local {
		c.ownCluster(mpreg.Config{}, interceptors)
	} else {
		c.ownCluster(mpreg.Config{})
		c.addNode(settings{options: []mpreg.ServerOption{interceptors}}, true)
		c.host.drain(c.T)
	}
	wantRetryUntilRead(c)
}

// wantRetryUntilRead checks calls that pass through retryOnce and rejectFirst.
func wantRetryUntilRead(c *cell) {
	c.wantResult(c.do((&producer{items: 3}).feeding("consume", c.newProbe().key, never)), 3)
	p := c.newProbe()
	c.wantError(c.do((&producer{items: 3}).feeding("consume-one", p.key)), outOfPaper, yes)
	c.wantRuns(p, 1)
}

func inputBackpressure(c *cell) {
	const maxAhead = 16 << 20 / itemBytes // the socket buffers of an HTTP caller hold several MiB
	p, source := c.newProbe(), &producer{items: never, size: func(int) int { return itemBytes }}
	req, _ := c.startRunning(source.feeding("consume", p.key, 1), p)

	// The producer has stalled if it makes no progress during a whole other call.
	var ahead int64
	testkit.Eventually(c, "the producer stalls", func() bool {
		ahead = source.produced.Load()
		c.wantUsable()
		if ahead > maxAhead {
			c.Fatalf("the producer is %d items ahead of the function", ahead)
		}
		return ahead > 0 && source.produced.Load() == ahead
	})
	p.release()
	testkit.Eventually(c, "the producer resumes", func() bool { return source.produced.Load() > ahead })
	source.ending.Store(true)
	got := c.await(req)
	c.wantResult(got, source.produced.Load())
}

func inputMemory(c *cell) {
	c.ownCluster(mpreg.Config{MaxInFlightBytes: 32 << 10})
	other := c.newProbe()
	c.startRunning(call("block", other.key), other) // an idle node accepts any request
	large := func() response { return c.do(call("record", c.newProbe().key, strings.Repeat("x", 20<<10))) }
	for _, end := range []error{nil, errProducer} {
		gate := c.newProbe()
		req, _ := c.startConsuming(stalled(gate, end))
		c.wantLimit(large(), "in_flight_bytes", no)
		gate.release()
		c.await(req)
		testkit.Eventually(c, "the stream's memory is released", func() bool { return large().Err == nil })
	}
}

func inputDrain(c *cell) {
	c.ownCluster(mpreg.Config{})
	p, source := c.newProbe(), &producer{items: 40, size: func(int) int { return itemBytes }} // several windows
	req, _ := c.startRunning(source.feeding("consume", p.key, 1), p)
	c.host.drain(c.T)
	c.entry.drain(c.T)
	p.release()
	c.wantResult(c.await(req), 40)
	testkit.Must(c, c.entry.wait())
	testkit.Must(c, c.executingNode().wait())
}

func inputRejected(c *cell) {
	source := &producer{items: 3}
	c.wantError(c.do(source.feeding("missing", 1)), mpreg.Unavailable, no)
	c.wantError(c.do(source.feeding("consume", "key")), mpreg.InvalidArgument, no)
	c.wantUnread(source)
}

func inputBadArguments(c *cell) {
	source := &producer{items: 3}
	c.wantError(c.do(source.feeding("consume", "key", "not a number")), mpreg.InvalidArgument, no)
	c.wantUnread(source)
}

func inputDenied(c *cell) {
	p, source := c.newProbe(), &producer{items: 3}
	c.wantError(c.do(source.feeding("forbidden", p.key)), mpreg.PermissionDenied, no)
	c.connect(c.endpoint("mallory"))
	c.wantError(c.do(source.feeding("consume", p.key, never)), mpreg.Unauthenticated, no)
	c.wantUnread(source)
	c.wantRuns(p, 0)
}

func inputUnsupported(c *cell) {
	p, source := c.newProbe(), &producer{items: 3}
	c.wantError(c.do(source.feeding("record", p.key)), mpreg.InvalidArgument, no)
	c.wantUnread(source)
	c.wantRuns(p, 0)
}
