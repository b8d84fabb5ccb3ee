package conformance_test

import (
	"regexp"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

func executedOnce(c *cell) {
	p := c.newProbe()
	c.wantResult(c.do(call("record", p.key, nil)), "done")
	c.wantRuns(p, 1)
}

func unknownFunction(c *cell) {
	got := c.do(call("missing"))
	c.wantError(got, mpreg.Unavailable, no)
	c.wantDetails(got, details{"function": "missing"})
}

func badArguments(c *cell) {
	p := c.newProbe()
	c.wantError(c.do(call("fail", p.key)), mpreg.InvalidArgument, no)
	c.wantError(c.do(call("fail", p.key, "plain", "extra")), mpreg.InvalidArgument, no)
	c.wantError(c.do(call("fail", p.key, 7)), mpreg.InvalidArgument, no)
	c.wantRuns(p, 0)
}

// panicCode is the code of a function that crashes. In the SDKs, that is an exception like any other.
func (c *cell) panicCode() mpreg.Code {
	if c.workerScript != nil {
		return mpreg.Failed
	}
	return mpreg.Internal
}

var stackTrace = regexp.MustCompile(`_test\.go|goroutine|worker\.(py|mjs)`)

func panics(c *cell) {
	p := c.newProbe()
	got := c.do(call("fail", p.key, "panic"))
	c.wantError(got, c.panicCode(), yes)
	if text := string(encode(got)); stackTrace.MatchString(text) {
		c.Errorf("the error reveals the stack: %s", text)
	}
	c.wantRuns(p, 1)
	c.wantUsable()
}

func lostExecutor(c *cell) {
	c.ownCluster(mpreg.Config{})
	p := c.newProbe()
	req, _ := c.startRunning(call("block", p.key), p)
	c.addHost()
	c.host.crash()
	got := c.await(req)
	c.wantError(got, mpreg.Unavailable, maybe)
	c.wantDetails(got, details{"function": "block", "node": c.executingNode().Name()})
	if crashed, ok := c.host.(*node); ok { // until then, a call may be relayed to it and be lost too
		testkit.Eventually(c, "the crash is noticed", func() bool { return nodetest.StateAt(c.entry.Server, crashed.ID()) != mpreg.MemberAlive })
	}
	c.wantUsable()
	c.wantRuns(p, 1)
}

func idempotentRetry(c *cell) {
	c.ownCluster(mpreg.Config{})
	p := c.newProbe()
	req, _ := c.startRunning(call("block-idempotent", p.key), p)
	spare := c.addHost()
	c.host.crash()
	if second, early := c.awaitRun(req, p); second.host != spare {
		c.Fatalf("the call was not retried on the spare executor: %v", early)
	}
	p.release()
	c.wantResult(c.await(req), "done")
	c.wantRuns(p, 2)
}

func lostRetry(c *cell) {
	c.ownCluster(mpreg.Config{})
	p := c.newProbe()
	req, _ := c.startRunning(call("block-idempotent", p.key), p)
	c.host.crash()
	c.wantError(c.await(req), mpreg.Unavailable, maybe)
	c.wantRuns(p, 1)
}

func idempotentNotExecuted(c *cell) {
	p := c.newProbe()
	incomplete := atEach("last-loc", "shard=*")
	incomplete.RequireShards = len(shards) + 1
	dependent := step("each", "fail-with", ref{"first"})
	dependent.AtEach = incomplete.AtEach
	dependent.RequireShards = incomplete.RequireShards
	for _, tt := range []struct {
		request request
		partial any
	}{
		{graph(incomplete), nil},
		{graph(incomplete, step("after", "record", p.key, ref{"each"})), nil},
		{graph(step("first", "record", p.key, nil), dependent), true},
	} {
		tt.request.idempotent = true
		got := c.do(tt.request)
		c.wantError(got, mpreg.Unavailable, no)
		c.wantDetails(got, details{"partial": tt.partial, "attempts": nil})
	}
	c.wantRuns(p, 1)
}

func lostCoordinator(c *cell) {
	c.ownCluster(mpreg.Config{})
	p := c.newProbe()
	req, running := c.startRunning(call("block", p.key), p)
	c.entry.crash()
	c.wantError(c.await(req), mpreg.Unavailable, maybe)
	c.awaitCanceled(running)
	c.wantRuns(p, 1)
}

func plainError(c *cell) {
	p := c.newProbe()
	got := c.do(call("fail", p.key, "plain"))
	c.wantError(got, mpreg.Failed, yes)
	want := "boom"
	if c.executor == pythonWorker {
		want = "RuntimeError: boom"
	}
	c.wantJSON(got.Err.Message, want)
	c.wantRuns(p, 1)
}

func applicationError(c *cell) {
	p := c.newProbe()
	got := c.do(graph(step("printing", "fail", p.key, "code")))
	c.wantError(got, outOfPaper, yes)
	c.wantJSON(got.Err.Message, "out of paper")
	want := details{"tray": 2, "command": "printing", "function": "fail", "node": c.executingNode().Name(), "hop": nil}
	if c.executor == remote {
		want["hop"] = 1
	}
	c.wantDetails(got, want)
	c.wantRuns(p, 1)
}

// fatalCall crashes each worker that the call reaches. The function is idempotent, or else only the request is.
func fatalCall(function string) func(*cell) {
	return func(c *cell) {
		c.ownCluster(mpreg.Config{})
		p := c.newProbe()
		r := call(function, p.key)
		r.idempotent = true
		req, _ := c.startRunning(r, p)
		c.addHost()
		c.addHost()
		c.host.crash()
		second, early := c.awaitRun(req, p)
		if second.host == nil {
			c.Fatalf("the call was not retried: %v", early)
		}
		second.host.crash()
		got := c.await(req)
		c.wantError(got, mpreg.Internal, maybe)
		c.wantDetails(got, details{"function": function, "crashed_workers": 2})
		c.wantUsable()
		c.wantRuns(p, 2)
	}
}

func bystanderOfFatalCall(c *cell) {
	c.ownCluster(mpreg.Config{})
	probes := []*probe{c.newProbe(), c.newProbe()}
	first, _ := c.startRunning(call("block-idempotent", probes[0].key), probes[0])
	second, _ := c.startRunning(call("block-idempotent", probes[1].key), probes[1])
	c.addHost()
	c.addHost()
	c.host.crash()
	fatal, _ := c.awaitRun(first, probes[0])
	bystander, early := c.awaitRun(second, probes[1])
	if fatal.host == nil || bystander.host == nil || fatal.host == bystander.host {
		c.Fatalf("the calls were not retried on different workers: %v", early)
	}
	fatal.host.crash()
	c.wantError(c.await(first), mpreg.Internal, maybe)
	probes[1].release()
	c.wantResult(c.await(second), "done")
}
