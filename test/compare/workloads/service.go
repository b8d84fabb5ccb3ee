package main

import (
	"context"
	"errors"
	"iter"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/mpreg/mpreg"
)

// A task tells a function what to do.
type task struct {
	ID     int           // of the call; it also keeps a caching interceptor from answering
	Turn   int           // counts the calls of its traffic, from 0
	Delay  time.Duration // before the result or the first item
	Size   int           // the bytes of the result, or of an item
	Items  int           // of a stream or a fan-out
	Gap    time.Duration // after each item
	Upload []byte
}

const (
	workDef    mpreg.Def[func(context.Context, task) ([]byte, error)]                        = "work"
	streamDef  mpreg.Def[func(context.Context, task) iter.Seq2[[]byte, error]]               = "stream"
	consumeDef mpreg.Def[func(context.Context, task, iter.Seq2[[]byte, error]) (int, error)] = "consume"
)

// A service has the functions of one replica.
type service struct {
	report *report
	delay  time.Duration // is added to that of each task
	fault  *atomic.Pointer[fault]
}

// A fault is what a function does first during an incident. An error ends the call.
type fault func(ctx context.Context, t task) error

// register gives the options only to the function with one result, because some do not suit streams.
func (s service) register(server *mpreg.Server, options []mpreg.FuncOption) error {
	return errors.Join(
		workDef.Register(server, s.work, nil, options...),
		streamDef.Register(server, s.stream, nil),
		consumeDef.Register(server, s.consume, nil))
}

func (s service) begin(ctx context.Context, t task) error {
	s.report.started(t.ID)
	if f := s.fault.Load(); f != nil {
		if err := (*f)(ctx, t); err != nil {
			return err
		}
	}
	defer runtime.KeepAlive(t.Upload)
	return wait(ctx, s.delay+t.Delay)
}

func (s service) work(ctx context.Context, t task) ([]byte, error) {
	if err := s.begin(ctx, t); err != nil {
		return nil, err
	}
	return make([]byte, t.Size), nil
}

func (s service) stream(ctx context.Context, t task) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		err := s.begin(ctx, t)
		for i := 0; i < t.Items && err == nil; i++ {
			if !yield(make([]byte, t.Size), nil) {
				return
			}
			err = wait(ctx, t.Gap)
		}
		if err != nil {
			yield(nil, err)
		}
	}
}

func (s service) consume(ctx context.Context, t task, items iter.Seq2[[]byte, error]) (size int, _ error) {
	if err := s.begin(ctx, t); err != nil {
		return 0, err
	}
	for item, err := range items {
		if err != nil {
			return 0, err
		}
		size += len(item)
		sleep(t.Gap)
	}
	return size, nil
}

// wait lets d pass, unless ctx is done sooner.
func wait(ctx context.Context, d time.Duration) error {
	if d == 0 {
		return nil
	}
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func sleep(d time.Duration) {
	time.Sleep(d) //nolint:forbidigo // the time is fake
}
