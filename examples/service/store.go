package main

import (
	"errors"
	"iter"
	"maps"
	"slices"
	"sync"

	"github.com/mpreg/mpreg"
)

// Order is a customer's purchase. The node checks the validate tags before
// calling a function.
type Order struct {
	ID      int    `json:"id" validate:"gt=0"`
	Article string `json:"article" validate:"required"`
	Cents   int64  `json:"cents" validate:"gt=0"`
}

// Progress reports how many orders an import has stored.
type Progress struct {
	Done int `json:"done"`
	Of   int `json:"of"`
}

// Application error codes. Callers test for them with errors.Is.
const (
	noSuchOrder mpreg.Code = 2001
	idTaken     mpreg.Code = 2002
)

// store holds one region's orders in memory. A real service would use a
// database here.
type store struct {
	region string

	mu     sync.RWMutex
	orders map[int]Order
}

func newStore(region string) *store { return &store{region: region, orders: make(map[int]Order)} }

// at returns the loc (label) for a region's orders.
func at(region string) string { return "region=" + region }

// register registers the store's functions. All stores use the same function
// names and differ only in their loc.
func (s *store) register(server *mpreg.Server) error {
	register := func(name string, fn any, opts ...mpreg.FuncOption) error {
		return server.Register(name, mpreg.Func(fn, append(opts, mpreg.Idempotent())...), at(s.region))
	}
	return errors.Join(
		register("orders.place", s.place, mpreg.Doc("Stores an order.")),
		register("orders.get", s.get, mpreg.Doc("Returns the order with the given ID.")),
		register("orders.import", s.importAll, mpreg.Doc("Stores a list of orders and streams its progress.")),
		register("orders.export", s.export, mpreg.Doc("Returns all orders."), mpreg.MaxConcurrent(2)), // each call copies every order
	)
}

// place is idempotent, so a caller can safely retry after a lost response.
func (s *store) place(o Order) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if before, ok := s.orders[o.ID]; ok && before != o {
		return mpreg.Errorf(idTaken, "order ID %d is already in use in %s", o.ID, s.region)
	}
	s.orders[o.ID] = o
	return nil
}

func (s *store) get(id int) (Order, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	o, ok := s.orders[id]
	if !ok {
		return o, mpreg.Errorf(noSuchOrder, "order %d not found in %s", id, s.region)
	}
	return o, nil
}

// progressEvery is the number of orders between progress reports.
const progressEvery = 10_000

// importAll is a streaming function. It stops at the first error or when the
// caller goes away.
func (s *store) importAll(orders []Order) iter.Seq2[Progress, error] {
	return func(yield func(Progress, error) bool) {
		for i, o := range orders {
			if err := s.place(o); err != nil {
				yield(Progress{}, err)
				return
			}
			if done := i + 1; (done%progressEvery == 0 || done == len(orders)) && !yield(Progress{done, len(orders)}, nil) {
				return
			}
		}
	}
}

func (s *store) export() []Order {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return slices.Collect(maps.Values(s.orders))
}
