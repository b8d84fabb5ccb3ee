package proxytest_test

import (
	"context"
	"flag"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

// The test ends the period itself, because any fixed length is too short on a busy machine. The tests in deploy
// compare the configured lengths with the health checks.
var lameDuck = flag.Duration("lameduck", time.Hour, "0 gives the nodes in TestRollingRestart no lame-duck period")

// TestRollingRestart restarts each node under load. Both proxies serve the same cluster, so that the test
// waits for each lame-duck period only once.
func TestRollingRestart(t *testing.T) {
	c, proxies := startProxies(t, mpreg.Config{LameDuck: *lameDuck})
	var callers []*caller
	for _, p := range proxies {
		callers = append(callers, httpCaller(p),
			socketCaller(p.name+" websocket", p.connect(t)),
			socketCaller(p.name+" websocket without discovery", p.connect(t, mpreg.WithoutDiscovery())))
	}
	stopLoad := startLoad(t, callers)
	for _, n := range c.nodes {
		restart(t, c, n, proxies, callers)
		for _, p := range proxies {
			p.awaitNode(t, n)
		}
	}
	stopLoad()
	for _, caller := range callers {
		caller.check(t, &c.ledger)
	}
}

// restart replaces a node. A running call of each caller keeps the node draining until every caller has made
// further calls, so a proxy that still used the node would lose some.
func restart(t *testing.T, c *cluster, n *node, proxies []*proxy, callers []*caller) {
	t.Helper()
	var held sync.WaitGroup
	for _, caller := range callers {
		id := caller.nextID()
		held.Go(func() { caller.do(t.Context(), "hold", id, n.name) })
		testkit.Eventually(t, id+" runs", func() bool { return c.ledger.count(id) > 0 })
	}
	n.shutDown()
	testkit.Eventually(t, n.name+" is not ready", func() bool { return !n.server.Status().Ready })
	for _, p := range proxies {
		p.awaitCheck(t, n, "DOWN")
	}
	awaitCalls(t, callers) // some were routed before that
	n.endLameDuck()
	n.log.Await(t, "node draining")
	awaitCalls(t, callers)
	close(n.release)
	held.Wait()
	testkit.Must(t, n.wait())
	awaitCalls(t, callers) // while its port is closed
	c.start(t, n)
	c.awaitMembers(t)
}

// A caller makes calls through one proxy with one protocol. It never retries.
type caller struct {
	name string
	call func(ctx context.Context, function, id, node string) (string, error)

	started atomic.Int64
	rounds  [3]atomic.Int64 // calls that each loop of startLoad has finished

	mu       sync.Mutex
	failures []error
}

func httpCaller(p *proxy) *caller {
	return &caller{name: p.name + " HTTP", call: func(ctx context.Context, function, id, node string) (string, error) {
		path := "/call/" + function
		if node != "" {
			path += "?node=" + node
		}
		result, err := p.text(ctx, http.MethodPost, path, strings.NewReader(strconv.Quote(id)))
		return strings.Trim(result, `"`), err
	}}
}

func socketCaller(name string, client *mpreg.Client) *caller {
	return &caller{name: name, call: func(ctx context.Context, function, id, node string) (string, error) {
		if node != "" {
			return mpreg.Call[string](ctx, client.With(mpreg.OnNode(node)), function, id)
		}
		return mpreg.Call[string](ctx, client, function, id)
	}}
}

func (c *caller) id(n int64) string { return fmt.Sprintf("%s %d", c.name, n) }

func (c *caller) nextID() string { return c.id(c.started.Add(1)) }

// do calls function on the named node, or on any if node is empty.
func (c *caller) do(ctx context.Context, function, id, node string) {
	ctx, cancel := context.WithTimeout(ctx, testkit.Patience)
	defer cancel()
	if result, err := c.call(ctx, function, id, node); err != nil || result != id {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.failures = append(c.failures, fmt.Errorf("%s returned %q: %w", id, result, err))
	}
}

// check fails the test unless each call succeeded and ran once. All calls must have finished.
func (c *caller) check(t *testing.T, l *ledger) {
	t.Helper()
	var lost, repeated int
	for n := range c.started.Load() {
		switch runs := l.count(c.id(n + 1)); {
		case runs == 0:
			lost++
		case runs > 1:
			repeated++
		}
	}
	report := t.Logf
	if len(c.failures)+lost+repeated > 0 {
		report = t.Errorf
	}
	report("%s: %d calls, %d failed, %d never ran, %d ran more than once", c.name, c.started.Load(), len(c.failures), lost, repeated)
	for _, err := range c.failures[:min(len(c.failures), 3)] {
		t.Log(err)
	}
}

// newPace limits the rate of a loop of requests, which would otherwise starve the nodes of a small machine.
func newPace() *time.Ticker { return time.NewTicker(10 * time.Millisecond) }

// startLoad makes calls until stop is called, which waits for the last ones.
func startLoad(t *testing.T, callers []*caller) (stop func()) {
	t.Helper()
	running, cancel := context.WithCancel(t.Context())
	var loops sync.WaitGroup
	for _, c := range callers {
		pace := newPace()
		t.Cleanup(pace.Stop)
		for i := range c.rounds {
			loops.Go(func() {
				for ; running.Err() == nil; <-pace.C {
					c.do(t.Context(), "record", c.nextID(), "")
					c.rounds[i].Add(1)
				}
			})
		}
	}
	t.Cleanup(loops.Wait)
	return func() {
		cancel()
		loops.Wait()
	}
}

// awaitCalls waits for the current calls of the load, and for enough further ones for a proxy to try every node.
func awaitCalls(t *testing.T, callers []*caller) {
	t.Helper()
	targets := make(map[*atomic.Int64]int64)
	for _, c := range callers {
		for i := range c.rounds {
			targets[&c.rounds[i]] = c.rounds[i].Load() + 5
		}
	}
	for rounds, target := range targets {
		testkit.Eventually(t, "further calls", func() bool { return rounds.Load() >= target })
	}
}
