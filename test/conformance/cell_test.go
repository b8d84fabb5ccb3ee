package conformance_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

// The values of the error detail "executed".
const (
	no    = "no"
	yes   = "yes"
	maybe = "maybe"
)

// A cell is one scenario running on one path.
type cell struct {
	*testing.T
	*cluster
	send     sendFunc
	ctx      context.Context // done when the scenario has returned
	requests sync.WaitGroup
}

// runCell runs s, and then checks that it left no request in flight.
func runCell(t *testing.T, s scenario, shared *cluster, send sendFunc) {
	ctx, cancel := context.WithCancel(t.Context())
	c := &cell{T: t, cluster: shared, send: send, ctx: ctx}
	defer c.requests.Wait()
	defer cancel()
	s.run(c)
	cancel()
	c.awaitIdle()
}

// ownCluster moves the cell to a new cluster, for scenarios that configure or break it.
func (c *cell) ownCluster(cfg mpreg.Config, opts ...mpreg.ServerOption) {
	c.cluster = startCluster(c.T, c.path, settings{config: cfg, options: opts})
	c.connect(c.endpoint(callerToken))
}

// authenticatingCluster is like ownCluster for a secured cluster whose authenticator replaces that of the access file.
func (c *cell) authenticatingCluster(cfg mpreg.Config, authenticator mpreg.Authenticator) {
	c.cluster = startCluster(c.T, c.path, settings{config: cfg, authenticator: authenticator})
	c.connect(c.endpoint(callerToken))
}

// connect replaces the cell's connection.
func (c *cell) connect(e endpoint) { c.send = c.caller.connect(c.T, e) }

func (c *cell) newProbe() *probe { return c.probes.add(c.ctx) }

// call returns a request for one function.
func call(fun string, args ...any) request { return graph(step(fun, fun, args...)) }

func graph(commands ...command) request { return request{commands: commands} }

// step returns a named command.
func step(name, fun string, args ...any) command {
	cmd := command{Name: name, Fun: fun}
	for i, arg := range args {
		if r, ok := arg.(ref); ok {
			if cmd.Refs == nil {
				cmd.Refs = map[string][]string{}
			}
			cmd.Refs[fmt.Sprint("/args/", i)], arg = r, nil
		}
		cmd.Args = append(cmd.Args, encode(arg))
	}
	return cmd
}

// A ref is an argument that stands for the result of a command: its name, and a path into it.
type ref []string

// A pending request has been handed to the caller.
type pending struct {
	response <-chan response
	cancel   context.CancelFunc
}

func (c *cell) start(r request) pending {
	ctx, cancel := context.WithCancel(c.ctx)
	send, done := c.send, make(chan response, 1)
	c.requests.Go(func() { done <- send(ctx, r) })
	return pending{done, cancel}
}

func (c *cell) await(p pending) response {
	c.Helper()
	return testkit.Within(c, "the response", p.response)
}

func (c *cell) do(r request) response {
	c.Helper()
	return c.await(c.start(r))
}

// startRunning sends r and waits until its function has reported to p.
func (c *cell) startRunning(r request, p *probe) (pending, run) {
	c.Helper()
	req := c.start(r)
	running, early := c.awaitRun(req, p)
	if early != nil {
		c.Fatalf("the request ended before its function started: %v", early)
	}
	return req, running
}

// awaitRun waits for a run that reports to p, or else for the response.
func (c *cell) awaitRun(req pending, p *probe) (run, *response) {
	c.Helper()
	select {
	case r := <-p.started:
		return r, nil
	case resp := <-req.response:
		return run{}, &resp
	case <-time.After(testkit.Patience):
		c.Fatal("the function never started")
		panic("unreachable")
	}
}

// withTimeLimit calls attempt with growing time limits until it reports that the limit was long
// enough to set the scenario up. No fixed limit is both short and safe on a loaded machine.
func (c *cell) withTimeLimit(attempt func(limit time.Duration) bool) {
	c.Helper()
	for limit := 100 * time.Millisecond; !attempt(limit); limit *= 2 {
		if limit > testkit.Patience {
			c.Fatal("no time limit was long enough")
		}
	}
}

// awaitDone waits until the context of a run is done.
func (c *cell) awaitDone(r run) {
	c.Helper()
	testkit.Eventually(c, "the function's context is done", func() bool { return r.ctx.Err() != nil })
}

// awaitCanceled is like awaitDone, but does not accept an expired deadline.
func (c *cell) awaitCanceled(r run) {
	c.Helper()
	c.awaitDone(r)
	if err := r.ctx.Err(); !errors.Is(err, context.Canceled) {
		c.Errorf("the function's context has the error %v", err)
	}
}

// awaitIdle waits until all slots are free. A slot can outlast its response.
func (c *cell) awaitIdle() {
	c.Helper()
	for _, n := range c.nodes {
		testkit.Eventually(c, n.Name()+" has no request in flight", func() bool { return n.Status().InFlight == 0 })
	}
}

// wantResult checks that a request with one leaf succeeded.
func (c *cell) wantResult(got response, want any) {
	c.Helper()
	if got.Err != nil || len(got.Results) != 1 {
		c.Fatalf("got %v, want one result", got)
	}
	for _, result := range got.Results {
		c.wantJSON(result, want)
	}
}

// wantError checks the code of an error, and that "executed" has one of the given values.
func (c *cell) wantError(got response, code mpreg.Code, executed ...string) {
	c.Helper()
	if got.Err == nil || got.Err.Code != code || !slices.Contains(executed, fmt.Sprint(got.Err.Details["executed"])) {
		c.Fatalf("got %v, want %v with executed in %q", got, code.String(), executed)
	}
}

// wantDetails checks some details of an error, and ignores the others.
func (c *cell) wantDetails(got response, want details) {
	c.Helper()
	relevant := details{}
	for key := range want {
		relevant[key] = got.Err.Details[key]
	}
	c.wantJSON(relevant, want)
}

func (c *cell) wantRuns(p *probe, want int64) {
	c.Helper()
	if got := p.runs.Load(); got != want {
		c.Errorf("the function ran %d times, want %d", got, want)
	}
}

// wantUsable checks that the caller can still make calls.
func (c *cell) wantUsable() {
	c.Helper()
	c.wantResult(c.do(call("add", 1, 2)), 3)
}

// wantJSON compares two values as JSON. Numbers must have the same digits.
func (c *cell) wantJSON(got, want any) {
	c.Helper()
	gotText, wantText := encode(got), encode(want)
	if bytes.Equal(gotText, wantText) {
		return
	}
	parse := func(text []byte) (tree any) {
		decoder := json.NewDecoder(bytes.NewReader(text))
		decoder.UseNumber()
		testkit.Must(c, decoder.Decode(&tree))
		return tree
	}
	if !reflect.DeepEqual(parse(gotText), parse(wantText)) { // cmp.Diff is exponential in the depth of lists
		c.Errorf("\n got %.500s\nwant %.500s", gotText, wantText)
	}
}
