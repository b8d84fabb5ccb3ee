package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/mpreg/mpreg"
)

// enough is the number of responses of each kind that await waits for.
const enough = 100

// traffic calls the models continuously, with one caller per model and node.
// The first failed call or wrong prediction stops all callers.
type traffic struct {
	stop    context.CancelCauseFunc
	done    chan struct{}
	callers sync.WaitGroup
	nodes   []*mpreg.Server

	mu       sync.Mutex
	answered map[kind]int
	err      error
}

// kind classifies responses by model, by the node that ran the function (by),
// and by the node that received the call (at).
type kind struct{ model, by, at string }

// begin starts one caller per model and node. The returned context is canceled
// when a caller fails.
func begin(ctx context.Context, nodes []*mpreg.Server, models []*Model) (*traffic, context.Context) {
	ctx, stop := context.WithCancelCause(ctx)
	t := &traffic{stop: stop, done: make(chan struct{}), nodes: nodes, answered: make(map[kind]int)}
	for _, node := range nodes {
		for _, m := range models {
			t.callers.Go(func() {
				if err := t.call(ctx, node, m); err != nil {
					t.fail(err)
				}
			})
		}
	}
	return t, ctx
}

// call sends calls over its own connection, as a remote client would.
func (t *traffic) call(ctx context.Context, node *mpreg.Server, m *Model) error {
	client := mpreg.NewClient(node.URL())
	defer client.Close()
	for i := 0; ; i++ {
		select {
		case <-t.done:
			return nil
		default:
		}
		p, err := predict(ctx, client, m, m.rows[i%len(m.rows)].x)
		if err != nil {
			return fmt.Errorf("call through %s: %w", node.Name(), err)
		}
		t.mu.Lock()
		t.answered[kind{m.name, p.Node, node.Name()}]++
		t.mu.Unlock()
	}
}

// predict calls a model through the cluster and verifies the result.
func predict(ctx context.Context, client *mpreg.Client, m *Model, x float64) (Prediction, error) {
	p, err := mpreg.Call[Prediction](ctx, client.With(mpreg.At(m.name)), "predict", x)
	if err != nil {
		return Prediction{}, err
	}
	if p.Model != m.name || p.Value != m.at(x) {
		return Prediction{}, fmt.Errorf("predict(%g) = %+v, want %g from model %s", x, p, m.at(x), m.name)
	}
	return p, nil
}

func (t *traffic) fail(err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.err == nil { // later errors are consequences of the first
		t.err = err
	}
	t.stop(err)
}

// await waits until the node by has served enough calls for the model through
// each entry node.
func (t *traffic) await(ctx context.Context, m *Model, by *mpreg.Server) error {
	return await(ctx, func() bool {
		t.mu.Lock()
		defer t.mu.Unlock()
		return !slices.ContainsFunc(t.nodes, func(node *mpreg.Server) bool {
			return t.answered[kind{m.name, by.Name(), node.Name()}] < enough
		})
	})
}

// end lets the callers finish their running calls, and returns the first error.
func (t *traffic) end() error {
	close(t.done)
	t.callers.Wait()
	t.stop(nil)
	return t.err
}

// String lists the number of responses per model and node.
func (t *traffic) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	counts := make(map[kind]int)
	for k, n := range t.answered {
		counts[kind{model: k.model, by: k.by}] += n
	}
	var lines []string
	for k, n := range counts {
		lines = append(lines, fmt.Sprintf("  %s on %s: %d\n", k.model, k.by, n))
	}
	slices.SortFunc(lines, cmp.Compare[string])
	return strings.Join(lines, "")
}
