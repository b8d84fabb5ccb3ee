package main

import (
	"context"
	"errors"
	"iter"
	"runtime"
	"time"

	"github.com/mpreg/mpreg"
)

// A task tells a function what to do.
type task struct {
	ID     int           // of the call; it also keeps a caching interceptor from answering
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
}

func (s service) register(server *mpreg.Server) error {
	return errors.Join(
		workDef.Register(server, s.work, nil),
		streamDef.Register(server, s.stream, nil),
		consumeDef.Register(server, s.consume, nil))
}

func (s service) begin(t task) {
	s.report.started(t.ID)
	sleep(s.delay + t.Delay)
	runtime.KeepAlive(t.Upload)
}

func (s service) work(_ context.Context, t task) ([]byte, error) {
	s.begin(t)
	return make([]byte, t.Size), nil
}

func (s service) stream(_ context.Context, t task) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		s.begin(t)
		for range t.Items {
			if !yield(make([]byte, t.Size), nil) {
				return
			}
			sleep(t.Gap)
		}
	}
}

func (s service) consume(_ context.Context, t task, items iter.Seq2[[]byte, error]) (size int, _ error) {
	s.begin(t)
	for item, err := range items {
		if err != nil {
			return 0, err
		}
		size += len(item)
		sleep(t.Gap)
	}
	return size, nil
}
