package oncalltest_test

import (
	"context"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// A world is a cluster, its callers and its Prometheus targets.
type world struct {
	*mpregtest.Cluster
	t      *testing.T
	ctx    context.Context
	start  time.Time
	faulty atomic.Bool // set during the incident
	tasks  sync.WaitGroup

	calls, failed atomic.Int64

	mu      sync.Mutex
	random  *rand.Rand
	targets map[int]*prometheus.Registry // nil while a node is down, and absent once it is retired
}

func (w *world) uniform() float64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.random.Float64()
}

func (w *world) chance(p float64) bool     { return w.uniform() < p }
func (w *world) id() int                   { return int(w.uniform() * 1e6) }
func (w *world) minutes() float64          { return time.Since(w.start).Minutes() }
func (w *world) wait(d time.Duration) bool { return sleep(w.ctx, d) == nil }

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err()
}

// work takes a log-normal time.
func (w *world) work(ctx context.Context, median time.Duration, sigma float64) error {
	return sleep(ctx, time.Duration(float64(median)*math.Exp(sigma*math.Sqrt2*math.Erfinv(2*w.uniform()-1))))
}

// answer is an ordinary function. A share of its calls ask for something that does not exist.
func (w *world) answer(ctx context.Context, id int, median time.Duration, missing float64) (string, error) {
	if err := w.work(ctx, median, 0.5); err != nil {
		return "", err
	}
	if w.chance(missing) {
		return "", fmt.Errorf("no record %d", id)
	}
	return fmt.Sprint("the contents of the record with the number ", id), nil
}

func steady(rate float64) func() float64 { return func() float64 { return rate } }

// arrive makes calls at random times, through clients of the first three nodes.
func (w *world) arrive(rate func() float64, call func(context.Context, *mpreg.Client) error) {
	var clients []*mpreg.Client
	for i := range 3 {
		clients = append(clients, w.ClientOf([]int{i, (i + 1) % 3, (i + 2) % 3}, quiet))
	}
	w.tasks.Go(func() {
		nextGap := func() float64 { return -math.Log(1-w.uniform()) / rate() }
		for gap := nextGap(); w.wait(time.Duration(min(gap, 5) * float64(second))); {
			due := gap < 5
			gap = nextGap() // before the call starts, which would race with it for the next random number
			if due {
				w.tasks.Go(func() {
					w.calls.Add(1)
					if err := call(w.ctx, clients[w.id()%3]); err != nil && w.ctx.Err() == nil {
						w.failed.Add(1)
					}
				})
			}
		}
	})
}

func (w *world) load(function string, timeout time.Duration, rate func() float64) {
	w.arrive(rate, func(ctx context.Context, c *mpreg.Client) error {
		_, err := c.With(mpreg.Timeout(timeout)).Call(ctx, function, w.id())
		return err
	})
}

func (w *world) retire(node int) {
	_ = w.Node(node).Stop()
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.targets, node)
}

func (w *world) kill(node int) {
	w.Node(node).Kill()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.targets[node] = nil
}

func (w *world) deploy() {
	for i, n := range w.Nodes() {
		w.wait(7 * second)
		w.retire(i)
		w.wait(4 * second)
		n.Restart()
		w.wait(19 * second)
	}
}

func (w *world) running() map[int]*prometheus.Registry {
	w.mu.Lock()
	defer w.mu.Unlock()
	return maps.Clone(w.targets)
}

var quiet = mpreg.WithLogger(testkit.Quiet)
