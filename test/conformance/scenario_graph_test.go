package conformance_test

import (
	"net/http"
	"strings"
	"time"

	"github.com/mpreg/mpreg"
)

func graphReferences(c *cell) {
	c.wantResult(c.do(graph(
		step("row", "identity", map[string]any{"sizes": []int{3, 4}}),
		step("left", "add", ref{"row", "sizes", "0"}, 10),
		step("right", "add", ref{"row", "sizes", "1"}, 100),
		step("sum", "add", ref{"left"}, ref{"right"}),
	)), 117)
}

func graphLargeResult(c *cell) {
	const size = 65 << 10
	c.wantResult(c.do(graph(
		step("large", "repeat", "x", size),
		step("copy", "identity", ref{"large"}),
	)), strings.Repeat("x", size))
}

func graphOrder(c *cell) {
	first, second := c.newProbe(), c.newProbe()
	read := step("read", "record", second.key, nil)
	read.After = []string{"write"}
	req, _ := c.startRunning(graph(step("write", "block", first.key), read), first)
	c.wantUsable() // which takes as long as starting the other command would
	c.wantRuns(second, 0)
	first.release()
	c.wantJSON(c.await(req), parseResults([]byte(`{"write":"done","read":"done"}`)))

	c.wantError(c.do(graph(step("write", "fail", first.key, "plain"), read)), mpreg.Failed, yes)
	c.awaitIdle()
	c.wantRuns(second, 1)
}

func graphFailFast(c *cell) {
	slow, gate, never := c.newProbe(), c.newProbe(), c.newProbe()
	req, running := c.startRunning(graph(
		step("slow", "block", slow.key),
		step("never", "record", never.key, ref{"slow"}),
		step("gate", "block", gate.key),
		step("culprit", "fail", gate.key, ref{"gate"}),
	), slow)
	gate.release()
	got := c.await(req)
	c.wantError(got, mpreg.Failed, yes)
	c.wantDetails(got, details{"command": "culprit", "function": "fail", "node": c.executingNode().Name()})
	c.awaitCanceled(running)
	c.awaitIdle()
	c.wantRuns(never, 0)
}

func statusOfMismatch(c *cell) {
	client, p := c.goClient(), c.newProbe()
	wantStatus := func(r *mpreg.Request, want int) {
		c.Helper()
		_, err := client.Do(c.ctx, r)
		if got := mpreg.HTTPStatus(err); got != want {
			c.Errorf("got status %d for %v, want %d", got, err, want)
		}
	}
	wrongResult := mpreg.NewRequest()
	wrongResult.Add("fail", p.key, wrongResult.Add("identity", 7))
	wantStatus(wrongResult, http.StatusInternalServerError)

	wrongLiteral := mpreg.NewRequest()
	wrongLiteral.Add("fail", wrongLiteral.Add("identity", p.key), 7)
	wantStatus(wrongLiteral, http.StatusBadRequest)
	c.wantRuns(p, 0)
}

func chainFailure(c *cell) {
	first, culprit, never := c.newProbe(), c.newProbe(), c.newProbe()
	got := c.do(graph(
		step("first", "record", first.key, nil),
		step("culprit", "fail", culprit.key, ref{"first"}),
		step("never", "record", never.key, ref{"culprit"}),
	))
	c.wantError(got, mpreg.Failed, yes)
	c.wantDetails(got, details{"command": "culprit", "function": "fail", "node": c.executingNode().Name()})
	c.awaitIdle()
	c.wantRuns(first, 1)
	c.wantRuns(culprit, 1)
	c.wantRuns(never, 0)
}

func chainCanceled(c *cell) {
	first, slow, never := c.newProbe(), c.newProbe(), c.newProbe()
	wantCancellation(c, graph(
		step("first", "record", first.key, nil),
		step("slow", "block-with", slow.key, ref{"first"}),
		step("never", "record", never.key, ref{"slow"}),
	), slow)
	c.awaitIdle()
	c.wantRuns(first, 1)
	c.wantRuns(never, 0)
}

// partialRequest has three optional commands. One succeeds, one fails, and one is late.
func partialRequest(c *cell) request {
	p := c.newProbe()
	r := graph(
		step("good", "add", 1, 2),
		step("broken", "fail", p.key, "code"),
		step("late", "block-stubbornly", p.key),
	)
	r.commands[0].Optional = &optional{AfterMS: time.Hour.Milliseconds(), Fallback: encode(0)}
	r.commands[1].Optional = &optional{Fallback: encode([]int{})}
	r.commands[2].Optional = &optional{AfterMS: 1, Fallback: encode("-")}
	return r
}

func fallback(c *cell) {
	r := partialRequest(c)
	r.commands = append(r.commands, step("dependent", "repeat", ref{"late"}, 3))
	c.wantJSON(c.do(r).Results, map[string]any{"good": 3, "broken": []int{}, "dependent": "---"})
}

func fallbackReported(c *cell) {
	causes := map[string][]mpreg.Code{"broken": {outOfPaper}, "late": {mpreg.DeadlineExceeded}}
	results := map[string]any{"good": 3, "broken": []int{}, "late": "-"}
	for _, cmd := range partialRequest(c).commands {
		got := c.do(graph(cmd))
		c.wantResult(got, results[cmd.Name])
		var reasons []mpreg.Code
		for _, out := range got.LeftOut {
			c.wantJSON(out.Name, cmd.Name)
			reasons = append(reasons, out.Err.Code)
		}
		c.wantJSON(reasons, causes[cmd.Name])
	}
}

func fallbackAfterDeadline(c *cell) {
	r := call("block-stubbornly", c.newProbe().key)
	r.commands[0].Optional = &optional{AfterMS: time.Hour.Milliseconds(), Fallback: encode(nil)}
	r.timeout = 50 * time.Millisecond
	c.wantError(c.do(r), mpreg.DeadlineExceeded, no, maybe)
}
