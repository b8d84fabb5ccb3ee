package loadtest_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

type job struct {
	Function, Key, Input string
	Work, Wait           time.Duration // with and without a core
	Cancel               time.Duration // when the caller does, if at all
	Timeout              time.Duration // if not 0, it replaces that of the client
	Size                 int           // of the result
}

type result struct {
	Node int
	Data string
}

// A call is a job that has reached a provider.
type call struct {
	job
	ctx          context.Context
	node, worker int
}

// A world is one run of a scenario.
type world struct {
	*scenario
	disturbed, reference bool
	cluster              *mpregtest.Cluster
	entries              []*entry
	began                time.Time
	trouble              context.Context // done when the trouble ends
	running              sync.WaitGroup
	streams              uint64 // of random numbers

	mu      sync.Mutex // guards the samples, the victim's clients and the balancers
	samples []*sample
}

// An entry is a coordinator, with the victim's client and another one.
type entry struct {
	victim, other *mpreg.Client
	name          string
	balancer
}

// A sample is one call of the victim.
type sample struct {
	start, end time.Duration // end is 0 until it returns
	node       int
	err        error
}

func (w *world) now() time.Duration { return time.Since(w.began) }

func failIf(affected bool) error { return when(affected, errors.New("query failed")) }

func panicIf(affected bool) error {
	if affected {
		panic("nil map")
	}
	return nil
}

// delayIf holds up a call, but not beyond the end of the trouble.
func (w *world) delayIf(c call, affected bool, d time.Duration) error {
	ctx, cancel := context.WithCancel(c.ctx)
	defer context.AfterFunc(w.trouble, cancel)()
	_ = sleep(ctx, when(affected, d))
	return c.ctx.Err()
}

// serve is the body of the victim's functions.
func (w *world) serve(c call, cores chan struct{}) (result, error) {
	for _, k := range w.kinds {
		if k.effect != nil && w.disturbed && w.now() >= warmUp && w.trouble.Err() == nil {
			if err := k.effect(w, c); err != nil {
				return result{}, err
			}
		}
	}
	if c.Work > 0 {
		select {
		case cores <- struct{}{}:
			defer func() { <-cores }()
		case <-c.ctx.Done():
		}
	}
	return result{c.node, strings.Repeat("x", c.Size)}, sleep(c.ctx, c.Work+c.Wait)
}

// serveInWorker reports a panic as an error, as the SDKs do with an exception.
func (w *world) serveInWorker(c call, cores chan struct{}) (_ result, err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("%v", r)
		}
	}()
	return w.serve(c, cores)
}

// provide makes a node offer the victim's functions.
func (w *world) provide(t *testing.T, node int) {
	if w.Workers {
		w.startWorker(t, node, 0)
		w.startWorker(t, node, 1)
		return
	}
	cores := make(chan struct{}, w.Cores)
	unary := func(ctx context.Context, j job, _ any) (result, error) { return w.serve(call{j, ctx, node, 0}, cores) }
	var fn any = unary
	if w.Style == "stream" {
		fn = func(ctx context.Context, j job, _ any) iter.Seq2[result, error] {
			return func(yield func(result, error) bool) { yield(unary(ctx, j, nil)) }
		}
	}
	limit := when(w.Limited, []mpreg.FuncOption{mpreg.MaxConcurrent(w.Cores)})
	for f := range w.Functions {
		w.cluster.Node(node).Server().MustRegister(fmt.Sprint("f", f), mpreg.Func(fn, limit...))
	}
}

// startWorker connects a JSON worker that has half of its node's cores.
func (w *world) startWorker(t *testing.T, node, worker int) {
	cores := make(chan struct{}, w.Cores/2)
	connectWorker(t, w.cluster, node, w.Functions, when(w.Limited, w.Cores/2), func(ctx context.Context, j job) (result, error) {
		return w.serveInWorker(call{j, ctx, node, worker}, cores)
	})
}

// connectWorker connects a JSON worker that serves the functions f0, f1 and so on, each with the given concurrency limit.
func connectWorker(t *testing.T, c *mpregtest.Cluster, node, functions, limit int, serve func(context.Context, job) (result, error)) {
	ws, _, err := (&websocket.Dialer{NetDialContext: c.Dial}).Dial(c.Node(node).URL(), nil)
	if err != nil {
		t.Fatal(err)
	}
	type object = map[string]any
	var offers []object
	for f := range functions {
		offers = append(offers, object{"fun": fmt.Sprint("f", f), "max_concurrent": limit})
	}
	_ = ws.WriteJSON(object{"role": "server", "u": "h", "server": object{"what": "HELLO", "offers": offers}})
	var calls sync.WaitGroup
	t.Cleanup(func() { ws.Close(); calls.Wait() })
	writing, cancels := make(chan struct{}, 1), map[string]func(){}
	answer := func(ctx context.Context, u string, j job) {
		r, err := serve(ctx, j)
		m := object{"role": "internal-answer", "u": u, "answer": r}
		if err != nil {
			m = object{"role": "internal-answer", "u": u, "error": object{"message": err.Error()}}
		}
		writing <- struct{}{}
		_ = ws.WriteJSON(m)
		<-writing
	}
	calls.Go(func() {
		for {
			var m struct {
				Role, U string
				Args    [1]job
			}
			switch {
			case ws.ReadJSON(&m) != nil:
				return
			case m.Role == "cancel" && cancels[m.U] != nil:
				cancels[m.U]()
			case m.Role == "internal-rpc":
				ctx, cancel := context.WithCancel(t.Context())
				cancels[m.U] = cancel
				calls.Go(func() { answer(ctx, m.U, m.Args[0]); cancel() })
			}
		}
	})
}

// send makes one request in the victim's style.
func (w *world) send(ctx context.Context, c *mpreg.Client, j job) (r result, err error) {
	switch w.Style {
	case "stream":
		for item, failure := range mpreg.Stream[result](ctx, c, j.Function, j, nil) {
			r, err = item, failure
		}
		return r, err
	case "graph":
		j.Work, j.Wait = j.Work/2, j.Wait/2
		graph := mpreg.NewRequest()
		second := graph.Add(j.Function, j, graph.Add(j.Function, j, nil))
		response, err := c.Do(ctx, graph)
		if err != nil {
			return r, err
		}
		return mpreg.Get[result](response, second)
	}
	return mpreg.Call[result](ctx, c, j.Function, j, nil)
}

// route leaves the choice of a provider to mpreg or to the reference, which then also sees the neighbors' calls.
func (w *world) route(ctx context.Context, e *entry, c *mpreg.Client, j job) (result, error) {
	c = c.With(mpreg.Key(j.Key), mpreg.Prefer(when(w.Style == "prefer", []string{"near"})...))
	if j.Timeout > 0 {
		c = c.With(mpreg.Timeout(j.Timeout))
	}
	if w.reference {
		return w.balance(ctx, e, c, j)
	}
	return w.send(ctx, c, j)
}

// measure makes one call of the victim.
func (w *world) measure(ctx context.Context, e *entry, j job) {
	if !w.disturbed && w.now() < settle {
		return // a baseline needs only its warm-up
	}
	s := &sample{start: w.now()}
	w.mu.Lock()
	w.samples = append(w.samples, s)
	client := e.victim.With(mpreg.Timeout(w.Timeout))
	w.mu.Unlock()
	var r result
	var err error
	if w.Style == "nested" {
		r, err = mpreg.Call[result](ctx, client.With(mpreg.OnNode(when(w.reference, e.name))), "front", j)
	} else {
		r, err = w.route(ctx, e, client, j)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	s.end, s.node, s.err = w.now(), r.Node, err
}

// arrivals draws jobs at random times until ctx is done. The first function gets a third of them, and its share of the rest.
func (w *world) arrivals(ctx context.Context, perSecond float64, f func(*entry, job)) {
	w.streams++
	r := rand.New(rand.NewPCG(w.seed, w.streams))
	w.running.Go(func() {
		for sleep(ctx, time.Duration(r.ExpFloat64()/perSecond*float64(time.Second))) == nil {
			exponential, bimodal := min(r.ExpFloat64(), 6), 0.75+when(r.IntN(20) == 0, 5.0)
			factor := map[string]float64{"constant": 1, "exponential": exponential, "bimodal": bimodal}[w.Spread]
			f(oneOf(r, w.entries...), job{Function: fmt.Sprint("f", when(r.IntN(3) > 0, r.IntN(w.Functions))),
				Key: when(w.Style == "key", strconv.Itoa(r.IntN(200))), Work: time.Duration(factor * float64(w.Service))})
		}
	})
}

func (w *world) neighbor(perSecond float64, f func(*entry, job)) {
	w.arrivals(w.trouble, perSecond, func(e *entry, j job) { w.running.Go(func() { f(e, j) }) })
}

// intrude makes another client call the victim's functions with jobs like j.
func (w *world) intrude(perSecond float64, j job) {
	w.neighbor(perSecond, func(e *entry, drawn job) {
		j := j
		j.Function, j.Key = drawn.Function, cmp.Or(j.Key, drawn.Key)
		ctx, cancel := context.WithCancel(w.trouble)
		defer cancel()
		defer time.AfterFunc(cmp.Or(j.Cancel, forever), cancel).Stop()
		_, _ = w.route(ctx, e, e.other.With(mpreg.Header("input", j.Input)), j)
	})
}

func (w *world) build(t *testing.T) {
	deny := mpreg.WithEntryAuthorizer(func(_ context.Context, inv *mpreg.Invocation) error {
		return when[error](inv.Headers["input"] == "denied", mpreg.Errorf(mpreg.PermissionDenied, "account suspended"))
	})
	limit := mpreg.WithInterceptors(func(next mpreg.Invoker) mpreg.Invoker {
		return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
			if inv.Headers["input"] == "limited" {
				return mpreg.Value{}, mpreg.Errorf(mpreg.ResourceExhausted, "rate limit reached")
			}
			return next(ctx, inv)
		}
	})
	options := []mpreg.ServerOption{quiet}
	options = append(options, when(w.has("denied"), []mpreg.ServerOption{deny})...)
	options = append(options, when(w.has("rate-limited"), []mpreg.ServerOption{limit})...)
	w.cluster = mpregtest.NewCluster(t, w.Nodes, mpregtest.Latency(time.Millisecond/2),
		mpregtest.ServerOptions(func(int) []mpreg.ServerOption { return options }),
		mpregtest.Config(func(i int, cfg *mpreg.Config) {
			cfg.Resources = when(i < w.Zone, []string{"near"})
			cfg.MaxInFlightBytes = when[int64](w.has("large results"), 8<<20) // scaled down, like those results
		}))
	removed := when(w.fault && (!w.disturbed || w.has("cold")), w.kinds[0].takes)
	for i, node := range w.cluster.Nodes() {
		server := node.Server()
		if i < w.Providers && i >= removed {
			w.provide(t, i)
		}
		if i < w.Shared {
			server.MustRegister("poll", sleep)
			server.MustRegister("batch", mpreg.Func(sleep, mpreg.MaxConcurrent(4)))
			server.MustRegister("watch", func(ctx context.Context) iter.Seq2[int, error] {
				return func(yield func(int, error) bool) { yield(1, nil); <-ctx.Done() }
			})
		}
		if i >= w.Nodes-w.Coordinators {
			e := &entry{victim: server.Client(), other: node.Client(quiet), name: node.Name()}
			if w.Remote {
				e.victim = w.cluster.ClientOf([]int{i, 1, 2}, quiet)
			}
			server.MustRegister("front", func(ctx context.Context, j job) (result, error) {
				return w.route(ctx, e, mpreg.FromContext(ctx), j)
			})
			w.entries = append(w.entries, e)
		}
	}
	testkit.Pass(time.Second)
}
