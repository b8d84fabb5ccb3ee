package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/mpreg/mpreg"
)

// shape is one computation in two forms: a single request, and calls that the client coordinates.
type shape struct{ request, calls workload }

// chain passes a value of size bytes through a stage on each of the given nodes.
func chain(nodes ...string) shape {
	var stages []string
	for _, node := range nodes {
		stages = append(stages, stage(node))
	}
	checked := func(run func(context.Context, *mpreg.Client, []byte) ([]byte, error)) workload {
		return func(c *mpreg.Client, size int) operation {
			in := make([]byte, size)
			return func(ctx context.Context) error {
				out, err := run(ctx, c, in)
				if err == nil && (len(out) != size || int(out[0]) != len(stages)) {
					err = fmt.Errorf("wrong result from %d stages: %d of %d bytes, starting with %.1x", len(stages), len(out), size, out)
				}
				return err
			}
		}
	}
	return shape{
		request: checked(func(ctx context.Context, c *mpreg.Client, in []byte) ([]byte, error) {
			r := mpreg.NewRequest()
			last := r.Add(stages[0], in)
			for _, function := range stages[1:] {
				last = r.Add(function, last)
			}
			return resultOf[[]byte](ctx, c, r, last)
		}),
		calls: checked(func(ctx context.Context, c *mpreg.Client, value []byte) (_ []byte, err error) {
			for _, function := range stages {
				if value, err = mpreg.Call[[]byte](ctx, c, function, value); err != nil {
					return nil, err
				}
			}
			return value, nil
		}),
	}
}

// fanOut increments the numbers below size in parallel, and sums the results.
var fanOut = shape{
	request: yielding(triangular, func(ctx context.Context, c *mpreg.Client, size int) (int, error) {
		r, parts := mpreg.NewRequest(), make([]*mpreg.Command, size)
		for i := range parts {
			parts[i] = r.Add("inc", i)
		}
		return resultOf[int](ctx, c, r, r.Add("sum", parts))
	}),
	calls: yielding(triangular, func(ctx context.Context, c *mpreg.Client, size int) (int, error) {
		parts, err := parallel(size, func(i int) (int, error) { return mpreg.Call[int](ctx, c, "inc", i) })
		if err != nil {
			return 0, err
		}
		return mpreg.Call[int](ctx, c, "sum", parts)
	}),
}

const stencilWidth = 8

// stencil advances a ring of cells by size steps. Each cell depends on three cells of the
// previous step, and counts the steps.
var stencil = shape{
	request: yielding(identity, func(ctx context.Context, c *mpreg.Client, size int) (int, error) {
		r, row := mpreg.NewRequest(), slices.Repeat([]any{0}, stencilWidth)
		var last *mpreg.Command
		for range size {
			next := make([]any, stencilWidth)
			for i := range next {
				last = r.Add("cell", row[(i+stencilWidth-1)%stencilWidth], row[i], row[(i+1)%stencilWidth])
				next[i] = last
			}
			row = next
		}
		return resultOf[int](ctx, c, r, last)
	}),
	calls: yielding(identity, func(ctx context.Context, c *mpreg.Client, size int) (_ int, err error) {
		row := make([]int, stencilWidth)
		for range size {
			row, err = parallel(stencilWidth, func(i int) (int, error) {
				return mpreg.Call[int](ctx, c, "cell", row[(i+stencilWidth-1)%stencilWidth], row[i], row[(i+1)%stencilWidth])
			})
			if err != nil {
				return 0, err
			}
		}
		return row[stencilWidth-1], nil
	}),
}

// eachShard calls every shard and sums the results. It ignores size.
var eachShard = shape{
	request: yielding(shardSum, func(ctx context.Context, c *mpreg.Client, _ int) (int, error) {
		r := mpreg.NewRequest()
		return resultOf[int](ctx, c, r, r.Add("sum", r.Add("search", 1).AtEach("shard=*").RequireShards(shards)))
	}),
	calls: yielding(shardSum, func(ctx context.Context, c *mpreg.Client, _ int) (int, error) {
		parts, err := parallel(shards, func(i int) (int, error) { return mpreg.Call[int](ctx, c.With(mpreg.At(shardLocs[i])), "search", 1) })
		if err != nil {
			return 0, err
		}
		return mpreg.Call[int](ctx, c, "sum", parts)
	}),
}

func identity(n int) int   { return n }
func triangular(n int) int { return n * (n + 1) / 2 }
func shardSum(int) int     { return triangular(shards) }

// yielding returns a workload that fails unless run returns want(size).
func yielding(want func(size int) int, run func(ctx context.Context, c *mpreg.Client, size int) (int, error)) workload {
	return func(c *mpreg.Client, size int) operation {
		return func(ctx context.Context) error {
			got, err := run(ctx, c, size)
			if err == nil && got != want(size) {
				err = fmt.Errorf("wrong result: got %d, want %d", got, want(size))
			}
			return err
		}
	}
}

// resultOf executes r and returns the result of one command.
func resultOf[T any](ctx context.Context, c *mpreg.Client, r *mpreg.Request, command *mpreg.Command) (result T, err error) {
	response, err := c.Do(ctx, r)
	if err != nil {
		return result, err
	}
	return mpreg.Get[T](response, command)
}

// maxParallel is the default of mpreg.Config.MaxParallel, so both forms are equally concurrent.
const maxParallel = 256

// parallel returns f(i) for each i below n.
func parallel(n int, f func(i int) (int, error)) ([]int, error) {
	results, errs := make([]int, n), make([]error, min(n, maxParallel))
	var next atomic.Int64
	var running sync.WaitGroup
	for worker := range errs {
		running.Go(func() {
			for i := int(next.Add(1)) - 1; i < n && errs[worker] == nil; i = int(next.Add(1)) - 1 {
				results[i], errs[worker] = f(i)
			}
		})
	}
	running.Wait()
	return results, errors.Join(errs...)
}
