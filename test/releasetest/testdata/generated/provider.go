package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"os/signal"
	"reflect"
	"sync"
	"syscall"

	"github.com/mpreg/mpreg"
)

// provide serves until it is told to drain, or the standard input ends.
func provide(ctx context.Context, name string, peers []string) error {
	s, err := mpreg.NewServer(mpreg.Config{Name: name, Peers: peers}, quiet)
	if err != nil {
		return err
	}
	impl, loc := new(service), "build-"+name
	if err := errors.Join(RegisterService(s, impl, loc), s.Register("mistakes", impl.takeMistakes, loc)); err != nil {
		return err
	}
	ctx, cancel := signal.NotifyContext(ctx, syscall.SIGTERM)
	defer cancel()
	go func() {
		defer cancel()
		if s.Ready(ctx) == nil {
			fmt.Println(s.URL())
			_, _ = io.Copy(io.Discard, os.Stdin)
		}
	}()
	return s.Serve(ctx)
}

// A service notes each wrong argument. It does not fail, because an error would pass for a refusal.
type service struct {
	mu       sync.Mutex
	mistakes map[string]string // by case
}

func (s *service) takeMistakes() map[string]string {
	s.mu.Lock()
	defer s.mu.Unlock()
	taken := s.mistakes
	s.mistakes = nil
	return taken
}

func expect[T any](ctx context.Context, s *service, want T, values ...T) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(values) == 0 {
		values = make([]T, 1)
	}
	for _, got := range values {
		if !reflect.DeepEqual(got, want) {
			if s.mistakes == nil {
				s.mistakes = make(map[string]string)
			}
			s.mistakes[mpreg.InfoFromContext(ctx).Headers["case"]] = describe(got)
		}
	}
	return nil
}

func expectAll[T any](ctx context.Context, s *service, want T, items iter.Seq2[T, error]) error {
	var list []T
	for item, err := range items {
		if err != nil {
			return err
		}
		list = append(list, item)
	}
	return expect(ctx, s, want, list...)
}

func once[T any](item T) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) { yield(item, nil) }
}

func (*service) Count(_ context.Context, values ...any) (int, error) { return len(values), nil }

func (*service) Join(_ context.Context, lists ...[]byte) (string, error) {
	return string(bytes.Join(lists, []byte("|"))), nil
}

func (s *service) Report(ctx context.Context, values ...any) error {
	return expect(ctx, s, []any{"a", "b"}, values)
}

func (*service) Number(_ context.Context, item *Flat) error {
	item.ID = 7
	return nil
}

func (*service) Split(_ context.Context, cents int) (net, total int, err error) {
	return cents, cents + 19, nil
}
