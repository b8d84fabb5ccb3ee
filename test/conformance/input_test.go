package conformance_test

import (
	"context"
	"encoding/json"
	"errors"
	"iter"
	"strings"
	"sync/atomic"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

// A part is an item of an input stream.
type part struct {
	N       int    `json:"n"`
	Padding string `json:"padding"`
}

// never is a position that no stream reaches.
const never = -1

// consume counts parts, which must be numbered from 0. After pauseAt of them it waits for its probe. It
// reports how its input ended to the probe, and never to its caller.
func (s service) consume(ctx context.Context, key string, pauseAt int, in iter.Seq2[part, error]) (n int, _ error) {
	p := s.enter(ctx, key)
	pause := func() {
		if n == pauseAt {
			select {
			case <-p.released.Done():
			case <-ctx.Done():
			}
		}
	}
	var end error
	defer func() { p.inputEnded <- end }()
	pause()
	for item, err := range in {
		if end = err; err != nil {
			break
		}
		if item.N != n {
			return 0, mpreg.Errorf(outOfPaper, "item %d arrived at position %d", item.N, n)
		}
		n++
		p.consumed.Add(1)
		pause()
	}
	return n, nil
}

// consumeOne fails after the first part.
func (s service) consumeOne(ctx context.Context, key string, in iter.Seq2[part, error]) (any, error) {
	s.enter(ctx, key)
	in(func(part, error) bool { return false })
	return nil, mpreg.Errorf(outOfPaper, "out of paper")
}

// mirror yields the number of each part.
func (service) mirror(_ context.Context, in iter.Seq2[part, error]) (stream, error) {
	return func(yield func(any, error) bool) {
		in(func(item part, err error) bool { return yield(item.N, err) })
	}, nil
}

// A producer generates an input stream, and lets a scenario observe that.
type producer struct {
	items    int             // or never, for an endless stream
	size     func(n int) int // of the padding; may be nil
	then     func() error    // runs after the last item; may be nil
	produced atomic.Int64
	ending   atomic.Bool // ends an endless stream
	started  atomic.Bool
	returned atomic.Bool
}

func (p *producer) all(yield func(json.RawMessage, error) bool) {
	p.started.Store(true)
	defer p.returned.Store(true)
	for n := 0; n != p.items && !p.ending.Load(); n++ {
		item := part{N: n}
		if p.size != nil {
			item.Padding = strings.Repeat("x", p.size(n))
		}
		if !yield(encode(item), nil) {
			return
		}
		p.produced.Add(1)
	}
	if p.then != nil {
		if err := p.then(); err != nil {
			yield(nil, err)
		}
	}
}

// feeding returns a request for fun, with the stream as its last argument.
func (p *producer) feeding(fun string, args ...any) request {
	r := call(fun, args...)
	r.input = p.all
	return r
}

var errProducer = errors.New("the disk failed")

// stalled returns a producer of three items that then waits for the gate, and ends with err.
func stalled(gate *probe, err error) *producer {
	return &producer{items: 3, then: func() error {
		<-gate.released.Done()
		return err
	}}
}

// startConsuming streams the items of source to a function, and waits until that has read them all.
func (c *cell) startConsuming(source *producer) (pending, *probe) {
	c.Helper()
	p := c.newProbe()
	req, _ := c.startRunning(source.feeding("consume", p.key, never), p)
	testkit.Eventually(c, "the function has read the items", func() bool { return p.consumed.Load() == int64(source.items) })
	return req, p
}

// wantBrokenInput checks that the function got an error instead of the end of its input.
func (c *cell) wantBrokenInput(p *probe) {
	c.Helper()
	if testkit.Within(c, "the end of the input", p.inputEnded) == nil {
		c.Errorf("the function saw a clean end after %d items", p.consumed.Load())
	}
}

func (c *cell) wantUnread(source *producer) {
	c.Helper()
	if source.started.Load() {
		c.Error("the input was read")
	}
}

// retryOnce is an interceptor that repeats a failed call.
func retryOnce(next mpreg.Invoker) mpreg.Invoker {
	return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
		if v, err := next(ctx, inv); err == nil {
			return v, nil
		}
		return next(ctx, inv)
	}
}

// rejectFirst returns an interceptor that rejects the first call of a function.
func rejectFirst(function string) mpreg.Interceptor {
	var rejected atomic.Bool
	return func(next mpreg.Invoker) mpreg.Invoker {
		return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
			if inv.Function == function && !rejected.Swap(true) {
				other := *inv
				other.Args = inv.Args[1:] // so that the attempt gets as far as the function's arguments
				return next(ctx, &other)
			}
			return next(ctx, inv)
		}
	}
}
