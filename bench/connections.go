package main

import (
	"context"
	"fmt"
	"time"
)

// connections are those of a client process. The first is opened at the start, and the others when a task
// needs them.
type connections struct {
	contender contender
	address   string
	open      []client
}

// grow opens connections until there are at least n.
func (c *connections) grow(ctx context.Context, n int) error {
	for len(c.open) < n {
		one, err := c.contender.connect(ctx, c.address)
		if err != nil {
			return fmt.Errorf("connection %d: %w", len(c.open)+1, err)
		}
		c.open = append(c.open, one)
	}
	return nil
}

// Close ends all connections.
func (c *connections) Close() error {
	var all closers
	for _, one := range c.open {
		all = append(all, one)
	}
	return all.Close()
}

// run carries out a task, which names an experiment or an operation.
func (c *connections) run(ctx context.Context, t task) (sample, error) {
	if len(c.open) == 0 {
		return sample{}, unknownOperation(t.Operation) // this process is a server
	}
	if e, ok := c.open[0].experiments[t.Operation]; ok {
		return e.run(ctx, t)
	}
	beside, ok := c.open[0].operations[t.Beside]
	if t.Beside != "" && !ok {
		return sample{}, unknownOperation(t.Beside)
	}
	callers, err := c.callers(ctx, t)
	if err != nil {
		return sample{}, err
	}
	if t.Uncancelable {
		ctx = context.Background()
	}
	switch {
	case t.Beside != "":
		return during(ctx, callers, beside(t.BesideSize))
	case t.Rate > 0:
		return measureAtRate(ctx, callers, t.Rate, t.Span)
	default:
		return measure(ctx, after(t.Span), callers...)
	}
}

// callers returns an operation for each caller of a task.
func (c *connections) callers(ctx context.Context, t task) ([]operation, error) {
	if c.open[0].operations[t.Operation] == nil {
		return nil, unknownOperation(t.Operation)
	}
	n := max(1, t.Connections)
	if c.contender.unshared {
		n = t.Callers
	}
	if err := c.grow(ctx, n); err != nil {
		return nil, err
	}
	callers := make([]operation, t.Callers)
	for i := range callers {
		callers[i] = c.open[i%n].operations[t.Operation](t.Size)
		if t.Timeout > 0 {
			callers[i] = withTimeout(t.Timeout, callers[i])
		}
	}
	return callers, nil
}

func unknownOperation(name string) error { return fmt.Errorf("unknown operation %q", name) }

func withTimeout(timeout time.Duration, op operation) operation {
	return func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		return op(ctx)
	}
}
