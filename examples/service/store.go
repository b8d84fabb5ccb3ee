package main

import (
	"context"
	"fmt"
	"iter"
	"maps"
	"slices"
	"sync"

	"github.com/mpreg/mpreg"
)

// store holds one region's orders in memory. A real service would use a
// database here.
type store struct {
	region string

	mu     sync.RWMutex
	orders map[int]Order
}

func newStore(region string) *store { return &store{region: region, orders: make(map[int]Order)} }

// register registers the store's functions. All stores use the same function
// names and differ only in their loc. Options applies to every method, so
// remove Idempotent from it before you add one that must not run twice.
func (s *store) register(server *mpreg.Server) error {
	return OrdersRegistrar{
		Options:       []mpreg.FuncOption{mpreg.Idempotent()},
		ExportOptions: []mpreg.FuncOption{mpreg.MaxConcurrent(2)}, // each call copies every order
	}.Register(server, s, at(s.region))
}

// Place is idempotent, so a caller can safely retry after a lost response.
func (s *store) Place(_ context.Context, o Order) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if before, ok := s.orders[o.ID]; ok && before != o {
		return &ConflictError{Existing: before}
	}
	s.orders[o.ID] = o
	return nil
}

func (s *store) Get(_ context.Context, id int) (Order, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	o, ok := s.orders[id]
	if !ok {
		return o, fmt.Errorf("order %d in %s: %w", id, s.region, ErrNoOrder)
	}
	return o, nil
}

// progressEvery is the number of orders between progress reports.
const progressEvery = 10_000

// Import is a streaming function. It stops at the first error or when the
// caller goes away.
func (s *store) Import(ctx context.Context, orders []Order) iter.Seq2[Progress, error] {
	return func(yield func(Progress, error) bool) {
		for i, o := range orders {
			if err := s.Place(ctx, o); err != nil {
				yield(Progress{}, err)
				return
			}
			if done := i + 1; (done%progressEvery == 0 || done == len(orders)) && !yield(Progress{done, len(orders)}, nil) {
				return
			}
		}
	}
}

func (s *store) Export(context.Context) ([]Order, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return slices.Collect(maps.Values(s.orders)), nil
}
