package conformance_test

import (
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

// errorCounts are the errors that the callers of a function got.
type errorCounts struct{ All, Unroutable, Rejected, TimedOut, Partial int64 }

// activity returns the entries of a function on all nodes.
func (c *cell) activity(function string) (list []mpreg.Activity) {
	for _, n := range c.nodes {
		list = append(list, n.Activity()...)
	}
	return slices.DeleteFunc(list, func(a mpreg.Activity) bool { return a.Name != function && a.Name != c.nameOf(function) })
}

func (c *cell) errorCounts(function string) (sum errorCounts) {
	for _, a := range c.activity(function) {
		sum = errorCounts{sum.All + a.Errors, sum.Unroutable + a.Unroutable, sum.Rejected + a.Rejected, sum.TimedOut + a.TimedOut, sum.Partial + a.Partial}
	}
	return sum
}

// wantErrors checks what the cluster counts for a function while run is called.
func (c *cell) wantErrors(function string, want errorCounts, run func()) {
	c.Helper()
	before := c.errorCounts(function)
	run()
	testkit.Eventually(c, "the errors of "+function+" are counted", func() bool { return c.errorCounts(function).All >= before.All+want.All })
	now := c.errorCounts(function)
	c.wantJSON(errorCounts{
		now.All - before.All, now.Unroutable - before.Unroutable, now.Rejected - before.Rejected, now.TimedOut - before.TimedOut, now.Partial - before.Partial,
	}, want)
}

func errorsAreCounted(c *cell) {
	c.wantErrors("missing", errorCounts{All: 1, Unroutable: 1}, func() { c.wantError(c.do(call("missing")), mpreg.Unavailable, no) })
	c.wantErrors("fail", errorCounts{All: 3, Partial: 1}, func() {
		key := c.newProbe().key
		c.wantError(c.do(graph(step("first", "identity", key), step("second", "fail", ref{"first"}, "code"))), outOfPaper, yes)
		r := call("fail", key, "code")
		c.wantError(c.do(r), outOfPaper, yes)
		r.commands[0].Optional = &optional{Fallback: encode(0)}
		c.wantResult(c.do(r), 0)
		c.awaitIdle()
	})
	list, err := mpreg.Call[[]mpreg.RequestRecord](c.ctx, c.entry.Client(), "mpreg.requests", mpreg.Kwargs{"errors": true, "function": "fail"})
	testkit.Must(c, err)
	if len(list) == 0 || list[0].Code != outOfPaper || !strings.Contains(list[0].Error.Message, "out of paper") || list[0].Error.Node != c.executingNode().Name() {
		c.Errorf("the recent errors are %s", encode(list))
	}
}

func hungCallsAreCounted(c *cell) {
	const function = "block-stubbornly"
	running := func() (n int, oldest float64) {
		for _, a := range c.activity(function) {
			n, oldest = n+a.Running, max(oldest, a.OldestMS)
		}
		return n, oldest
	}
	p := c.newProbe()
	c.wantErrors(function, errorCounts{}, func() {
		req, _ := c.startRunning(call(function, p.key), p)
		testkit.Eventually(c, "one call is running, and has an age", func() bool {
			n, oldest := running()
			return n == 1 && oldest > 0
		})
		p.release()
		c.wantResult(c.await(req), "done")
		testkit.Eventually(c, "no call is running", func() bool {
			n, _ := running()
			return n == 0
		})
	})
	c.withTimeLimit(func(limit time.Duration) bool {
		p, before := c.newProbe(), c.errorCounts(function)
		r := call(function, p.key)
		r.timeout = limit
		c.wantError(c.do(r), mpreg.DeadlineExceeded, no, maybe)
		counted := func() bool { return c.errorCounts(function).All > before.All }
		started := p.runs.Load() > 0
		if started {
			// A request that reaches the node late is canceled by its client long before the node's deadline.
			testkit.Eventually(c, "the timeout is counted, or the request has ended", func() bool { return counted() || c.entry.Status().InFlight == 0 })
		}
		countedWhileRunning := started && counted()
		p.release()
		c.wantUsable() // the node has now read the request
		c.awaitIdle()
		if !countedWhileRunning {
			return false
		}
		now := c.errorCounts(function)
		c.wantJSON([]int64{now.All - before.All, now.TimedOut - before.TimedOut}, []int{1, 1})
		return true
	})
}

func signaturesDisagree(c *cell) {
	old := c.addNode(settings{}, false)
	testkit.Must(c, old.Register("repeat", func(text string) string { return text }))
	c.awaitCatalogs()

	var described []mpreg.Description
	got := c.do(call("mpreg.describe", "repeat"))
	testkit.Must(c, json.Unmarshal(got.Results["mpreg.describe"], &described))
	nodes := map[int][]string{} // by the number of parameters
	for _, d := range described {
		nodes[len(d.Params)] = d.Nodes
	}
	want := map[int][]string{1: {old.Name()}, 2: {c.executingNode().Name()}}
	if c.profile == secured && c.caller.name != "in-process" { // the access file does not let the caller list the nodes
		want = map[int][]string{1: nil, 2: nil}
	}
	c.wantJSON(nodes, want)
	c.wantResult(c.do(call("repeat", "a", 2)), "aa")
}

func rejectionsAreCounted(c *cell) {
	limitInFlight(c)
	got := c.errorCounts("record")
	c.wantJSON(got, errorCounts{All: c.entry.Status().Refused["in_flight"], Rejected: got.All})
}

func errorsInCallerAreCounted(c *cell) {
	c.ownCluster(mpreg.Config{}) // the reports of other scenarios may still be in transit
	client := c.goClient()
	c.wantErrors("identity", errorCounts{All: 3, Rejected: 1}, func() {
		_, err := mpreg.Call[int](c.ctx, client, "identity", "text")
		c.wantError(response{Err: failureOf(err)}, mpreg.InvalidArgument, yes)

		r := mpreg.NewRequest()
		command := r.Add("identity", "text")
		results, err := client.Do(c.ctx, r)
		testkit.Must(c, err)
		_, err = mpreg.Get[int](results, command)
		c.wantError(response{Err: failureOf(err)}, mpreg.InvalidArgument, yes)

		_, err = client.Call(c.ctx, "identity", make(chan int))
		c.wantMistake(err, "chan")
	})
}

func answersAreNotFailures(c *cell) {
	c.ownCluster(mpreg.Config{}) // the recent calls of a shared one include those of other scenarios
	c.wantErrors("fail", errorCounts{All: 2}, func() {
		c.wantError(c.do(call("fail", c.newProbe().key, "code")), outOfPaper, yes)
		c.wantError(c.do(call("fail", c.newProbe().key, "plain")), mpreg.Failed, yes)
	})
	var failedRuns, callerErrors int64
	for _, a := range c.activity("fail") {
		failedRuns += a.Recent.Failed
		callerErrors += a.Recent.Errors
	}
	c.wantJSON([]int64{failedRuns, callerErrors}, []int{1, 1})
}
