package loadtest_test

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// A graphWorld is a gateway, node 0, and a provider whose function "load" returns results of any size.
type graphWorld struct {
	*mpregtest.Cluster
	t *testing.T

	mu           sync.Mutex
	loading, max int // bytes of the results that are being computed
}

const (
	graphBudget = 2 << 20 // MaxInFlightBytes
	largePart   = graphBudget / 16
	partTime    = 50 * time.Millisecond
)

// A shape describes a graph that loads parts, and measures each.
type shape struct {
	Parts, Size int
	Takes       time.Duration
	Optional    bool
}

func (s shape) request() *mpreg.Request {
	r := mpreg.NewRequest()
	for range s.Parts {
		part := r.Add("load", s.Size, s.Takes)
		if s.Optional {
			part.Optional(time.Second, nil) // "measure" rejects this fallback
		}
		r.Add("measure", part)
	}
	return r
}

func newGraphWorld(t *testing.T) *graphWorld {
	limits := mpregtest.Config(func(_ int, cfg *mpreg.Config) { cfg.MaxInFlightBytes = graphBudget })
	w := &graphWorld{Cluster: mpregtest.NewCluster(t, 2, quietNodes, limits), t: t}
	provider := w.Node(1).Server()
	provider.MustRegister("measure", func(part string) int { return len(part) })
	provider.MustRegister("load", func(ctx context.Context, size int, takes time.Duration) (string, error) {
		w.count(size)
		defer w.count(-size)
		if err := sleep(ctx, takes); err != nil {
			return "", err
		}
		return strings.Repeat("x", size), nil
	})
	for i := range 2 {
		w.Node(i).Server().MustRegister("report", func(ctx context.Context, s shape, size int) (string, error) {
			testkit.Pass(time.Millisecond) // all reports have their reservations by then
			_, err := mpreg.FromContext(ctx).Do(ctx, s.request())
			return strings.Repeat("x", size), err
		}, fmt.Sprint("node=", i))
	}
	w.WaitConverged()
	return w
}

func (w *graphWorld) count(size int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.loading += size
	w.max = max(w.max, w.loading)
}

// A sender sends a graph to the node that it was made for.
type sender func(context.Context, *mpreg.Request) error

func senderOf(client *mpreg.Client) sender {
	return func(ctx context.Context, r *mpreg.Request) error {
		_, err := client.Do(ctx, r)
		return err
	}
}

// waysOfEntry make senders. All those of one node are the same caller, unless they have a websocket.
var waysOfEntry = map[string]func(*graphWorld, int) sender{
	"websocket":  func(w *graphWorld, node int) sender { return senderOf(w.Node(node).Client(mpreg.WithoutDiscovery())) },
	"in process": func(w *graphWorld, node int) sender { return senderOf(w.Node(node).Server().Client()) },
	"HTTP": func(w *graphWorld, node int) sender {
		return func(ctx context.Context, r *mpreg.Request) error {
			body, err := r.MarshalJSON()
			if err != nil {
				return err
			}
			response := httptest.NewRecorder()
			w.Node(node).Server().HTTP().ServeHTTP(response, httptest.NewRequestWithContext(ctx, http.MethodPost, "http://localhost/run", bytes.NewReader(body)))
			return when(response.Code != http.StatusOK, fmt.Errorf("status %d: %s", response.Code, response.Body))
		}
	},
}

// report returns a graph in which a function on a node runs s as a nested graph, and returns size bytes.
func report(node int, s shape, size int) *mpreg.Request {
	r := mpreg.NewRequest()
	r.Add("measure", r.Add("report", s, size).At(fmt.Sprint("node=", node)))
	return r
}

// eachEntry runs a test in a new world for each way of entry, at the gateway and at the provider.
func eachEntry(t *testing.T, test func(w *graphWorld, node int, connect func() sender)) {
	for way, connect := range waysOfEntry {
		for node, role := range []string{"gateway", "provider"} {
			t.Run(way+" to "+role, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					w := newGraphWorld(t)
					test(w, node, func() sender { return connect(w, node) })
				})
			})
		}
	}
}

// all sends a graph from each of n new senders, and returns a function that waits for them.
func (w *graphWorld) all(n int, connect func() sender, graph func() *mpreg.Request) (wait func()) {
	var running sync.WaitGroup
	for range n {
		send := connect()
		running.Go(func() {
			if err := send(w.t.Context(), graph()); err != nil {
				w.t.Errorf("got %v, want every graph to succeed", err)
			}
		})
	}
	return running.Wait
}

// score checks the time in which n concurrent graphs finish, and the memory of all results so far.
func (w *graphWorld) score(what string, limit time.Duration, n int, connect func() sender, graph func() *mpreg.Request) {
	start := time.Now()
	w.all(n, connect, graph)()
	w.mu.Lock()
	defer w.mu.Unlock()
	elapsed, memory := time.Since(start), float64(w.max)/graphBudget
	w.t.Logf("%-10s %8v, memory %.2f of the budget", what, elapsed, memory)
	if elapsed > limit || memory > 1 {
		w.t.Errorf("%s: took %v with results of %.2f times the budget, want at most %v and 1", what, elapsed, memory, limit)
	}
}

// TestGraphScoreboard scores the latency of call graphs, and the memory of their results. Neither may be bought with the other.
func TestGraphScoreboard(t *testing.T) {
	testkit.Slow(t)
	first := shape{Parts: 1, Size: largePart, Takes: 10 * time.Second} // shows the node how large results are
	batch := shape{Parts: 12, Size: largePart, Takes: 10 * time.Second}
	small := shape{Parts: 3, Size: 10, Takes: partTime}
	for _, batches := range []int{1, 3} {
		for _, nested := range []bool{false, true} {
			t.Run(fmt.Sprint("beside ", batches, when(nested, " nested"), " batches"), func(t *testing.T) {
				eachEntry(t, func(w *graphWorld, node int, connect func() sender) {
					graph := batch.request
					if nested {
						graph = func() *mpreg.Request { return report(node, batch, 0) }
					}
					w.all(1, connect, first.request)()
					defer w.all(batches, connect, graph)()
					testkit.Pass(time.Second)
					w.score("small", 3*partTime, 1, connect, small.request)
					w.score("optional", 3*partTime, 1, connect, shape{3, 10, partTime, true}.request)
					w.score("nested", 3*partTime, 1, connect, func() *mpreg.Request { return report(node, small, 0) })
				})
			})
		}
	}
	t.Run("many callers with large results", func(t *testing.T) {
		eachEntry(t, func(w *graphWorld, _ int, connect func() sender) {
			w.all(1, connect, first.request)()
			w.score("large", 6*first.Takes, 40, connect, first.request)
		})
	})
	t.Run("ancestors hold the budget", func(t *testing.T) {
		eachEntry(t, func(w *graphWorld, node int, connect func() sender) {
			graph := func() *mpreg.Request { return report(node, shape{Parts: 6, Size: 4 << 10, Takes: partTime}, largePart) }
			w.all(1, connect, graph)()
			w.score("reports", 4*partTime, 20, connect, graph)
		})
	})
}
