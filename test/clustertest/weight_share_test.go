package clustertest_test

import (
	"context"
	"fmt"
	"io"
	"iter"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// The nodes of a weightRig. All from firstStable on are ordinary replicas.
const (
	gatewayNode = iota // provides nothing
	canaryNode
	firstStable
)

// weightCalls is the number of calls from which a share is measured. A share of 10% then has a standard deviation of 0.42
// points, so chance misses it by 2 points once in 400,000 measurements.
const weightCalls = 5000

// A weightRig is a cluster with a gateway and some replicas, which count the calls of "work" and "items".
type weightRig struct {
	*mpregtest.Cluster
	t *testing.T

	mu    sync.Mutex
	runs  map[int]int                               // by node
	fault func(ctx context.Context, node int) error // what "work" does; may be nil
}

// newWeightRig gives the weights to the replicas in order, beginning with canaryNode.
func newWeightRig(t *testing.T, replicas int, weights []string, opts ...mpregtest.Option) *weightRig {
	t.Helper()
	r := &weightRig{t: t, runs: make(map[int]int)}
	configure := mpregtest.Config(func(i int, cfg *mpreg.Config) {
		cfg.KeepBytes = 100 // so that a large input is cheap
		if i != gatewayNode && i <= len(weights) {
			cfg.Weight = weights[i-1]
		}
	})
	quiet := onAllNodes(mpreg.WithLogger(testkit.Quiet))
	r.Cluster = mpregtest.NewCluster(t, 1+replicas, append(opts, configure, quiet, mpregtest.Seeds(2), mpregtest.Setup(r.register))...)
	return r
}

func (r *weightRig) register(node int, s *mpreg.Server) error {
	if node == gatewayNode {
		return nil
	}
	work := func(ctx context.Context, _ any) (int, error) {
		r.mu.Lock()
		r.runs[node]++
		fault := r.fault
		r.mu.Unlock()
		if fault != nil {
			return node, fault(ctx, node)
		}
		return node, nil
	}
	s.MustRegister("work", mpreg.Func(work, mpreg.Idempotent()))
	s.MustRegister("owned", mpreg.Func(work, mpreg.Sharded()))
	for shard := range 10 {
		s.MustRegister("shard", work, fmt.Sprint("shard=", shard))
	}
	s.MustRegister("items", func(ctx context.Context) iter.Seq2[int, error] {
		return func(yield func(int, error) bool) { yield(work(ctx, nil)) }
	})
	s.MustRegister("text", mpreg.Func(func(n int) string { return strings.Repeat("x", n) }, mpreg.Idempotent()))
	s.MustRegister("list", func(n int) []int { return make([]int, n) })
	s.MustRegister("outer", func(ctx context.Context) (int, error) { return mpreg.Call[int](ctx, mpreg.FromContext(ctx), "work", 0) })
	return nil
}

func (r *weightRig) setFault(fault func(ctx context.Context, node int) error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.fault = fault
}

// A callWay makes one or more counted calls.
type callWay func() error

// measure repeats a way on the given number of goroutines until there were n calls. It returns the percentage of each node.
func (r *weightRig) measure(n, callers int, way callWay) map[int]float64 {
	r.t.Helper()
	total := func() (sum int) {
		r.mu.Lock()
		defer r.mu.Unlock()
		for _, runs := range r.runs {
			sum += runs
		}
		return sum
	}
	r.mu.Lock()
	clear(r.runs)
	r.mu.Unlock()
	var wg sync.WaitGroup
	for range callers {
		wg.Go(func() {
			for total() < n {
				if err := way(); err != nil {
					r.t.Errorf("a call failed: %v", err)
					return
				}
			}
		})
	}
	wg.Wait()
	shares, sum := make(map[int]float64), total()
	r.mu.Lock()
	defer r.mu.Unlock()
	for node, runs := range r.runs {
		shares[node] = 100 * float64(runs) / float64(sum)
	}
	return shares
}

// wantShare allows a share to be 2 points off, or 4 if it is larger than 10% and so varies more. 0% and 100% are exact.
func (r *weightRig) wantShare(what string, got, want float64) {
	r.t.Helper()
	r.t.Logf("%s: %.1f%%", what, got)
	tolerance := 2.0
	switch {
	case want == 0 || want == 100:
		tolerance = 0
	case want > 10:
		tolerance = 4
	}
	if got < want-tolerance || got > want+tolerance {
		r.t.Errorf("%s: got %.1f%% of the calls, want %v%% ± %v", what, got, want, tolerance)
	}
}

func (r *weightRig) calls(client *mpreg.Client, function string, args ...any) callWay {
	return func() error {
		_, err := client.Call(r.t.Context(), function, args...)
		return err
	}
}

func (r *weightRig) graphs(client *mpreg.Client, build func(*mpreg.Request)) callWay {
	request := mpreg.NewRequest()
	build(request)
	return func() error {
		_, err := client.Do(r.t.Context(), request)
		return err
	}
}

// waysThrough returns the ways of calling with a node as the coordinator.
func (r *weightRig) waysThrough(node *mpregtest.Node) map[string]callWay {
	client := node.Client()
	web := &http.Client{Transport: &http.Transport{DialContext: r.Dial}}
	r.t.Cleanup(web.CloseIdleConnections)
	return map[string]callWay{
		"client":             r.calls(client, "work", 0),
		"local":              r.calls(node.Server().Client(), "work", 0),
		"hedged":             r.calls(client.With(mpreg.Hedge(time.Second)), "work", 0),
		"nested":             r.calls(client, "outer"),
		"graph, first":       r.graphs(client, func(g *mpreg.Request) { g.Add("text", g.Add("work", 0)) }),
		"graph, small input": r.graphs(client, func(g *mpreg.Request) { g.Add("work", g.Add("text", 1)) }),
		"graph, large input": r.graphs(client, func(g *mpreg.Request) { g.Add("work", g.Add("text", 1000)) }),
		"graph, shared large input": r.graphs(client, func(g *mpreg.Request) {
			text := g.Add("text", 1000)
			for range 10 {
				g.Add("work", text)
			}
		}),
		"chain": r.graphs(client, func(g *mpreg.Request) {
			previous := g.Add("work", 0)
			for range 9 {
				previous = g.Add("work", previous)
			}
		}),
		"batch": r.graphs(client, func(g *mpreg.Request) {
			for range 500 {
				g.Add("work", 0)
			}
		}),
		"fan-out over a list": r.graphs(client, func(g *mpreg.Request) { g.Add("work", g.Add("list", weightCalls).Each()) }),
		"fan-out over locs":   r.graphs(client, func(g *mpreg.Request) { g.Add("shard", 0).AtEach("shard=*").RequireShards(10) }),
		"stream": func() error {
			for _, err := range client.Stream(r.t.Context(), "items") {
				if err != nil {
					return err
				}
			}
			return nil
		},
		"HTTP": func() error {
			request, _ := http.NewRequestWithContext(r.t.Context(), http.MethodPost, "http://"+node.Name()+"/call/work", strings.NewReader("[0]"))
			request.Header.Set("Content-Type", "application/json")
			response, err := web.Do(request)
			if err != nil {
				return err
			}
			defer response.Body.Close()
			body, err := io.ReadAll(response.Body)
			if response.StatusCode != http.StatusOK {
				return fmt.Errorf("status %d: %s", response.StatusCode, body)
			}
			return err
		},
	}
}

func TestCanaryGetsItsShare(t *testing.T) {
	testkit.Slow(t)
	for _, replicas := range []int{2, 20} {
		for entry, node := range map[string]int{"gateway": gatewayNode, "canary": canaryNode, "replica": firstStable} {
			inBubble(t, fmt.Sprintf("%d replicas, through the %s", replicas, entry), func(t *testing.T) {
				r := newWeightRig(t, replicas, []string{"10%"})
				ways := r.waysThrough(r.Node(node))
				names := slices.Sorted(maps.Keys(ways))
				if node != gatewayNode { // the other ways differ only in how a command reaches routing
					names = []string{"client", "local", "nested", "graph, large input", "chain", "batch"}
				}
				for _, name := range names {
					r.wantShare(name, r.measure(weightCalls, 1, ways[name])[canaryNode], 10)
				}
				socket := testkit.Dial(t, r.Node(node).URL(), websocket.Dialer{NetDialContext: r.Dial})
				r.wantShare("JSON", r.measure(weightCalls, 1, func() error {
					socket.Results(testkit.Request(`{"name":"work","fun":"work","args":[0]}`))
					return nil
				})[canaryNode], 10)

				r.setFault(func(context.Context, int) error { testkit.Pass(10 * time.Millisecond); return nil })
				r.wantShare("concurrent", r.measure(weightCalls, 32, ways["client"])[canaryNode], 10)
			})
		}
		inBubble(t, fmt.Sprintf("%d replicas, through all nodes at once", replicas), func(t *testing.T) {
			r := newWeightRig(t, replicas, []string{"10%"}, mpregtest.Latency(time.Millisecond))
			r.setFault(func(context.Context, int) error { testkit.Pass(10 * time.Millisecond); return nil })
			clients := make(chan *mpreg.Client, 2*len(r.Nodes()))
			for _, node := range r.Nodes() {
				clients <- node.Client()
				clients <- r.Client() // which may be steered to another node
			}
			r.wantShare("coordinators", r.measure(weightCalls, cap(clients), func() error {
				client := <-clients
				defer func() { clients <- client }()
				return r.calls(client, "work", 0)()
			})[canaryNode], 10)
		})
		inBubble(t, fmt.Sprintf("%d replicas with workers", replicas), func(t *testing.T) {
			r := newWeightRig(t, replicas, []string{"10%"})
			startWorker(t, r.Cluster, "canary", `{"fun":"script"}`) // on canaryNode
			for _, node := range r.Nodes()[firstStable:] {
				node.Server().MustRegister("script", func() string { testkit.Pass(20 * time.Millisecond); return "stable" })
			}
			r.WaitConverged()
			client, onCanary := r.Node(canaryNode).Client(), 0
			for range weightCalls {
				name, err := mpreg.Call[string](t.Context(), client, "script")
				testkit.Must(t, err)
				onCanary += strings.Count(name, "canary")
			}
			r.wantShare("worker", 100*float64(onCanary)/weightCalls, 10)
		})
	}
}
