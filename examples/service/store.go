package main

import (
	"errors"
	"iter"
	"maps"
	"slices"
	"sync"

	"github.com/mpreg/mpreg"
)

// Order is what a customer has bought. A node checks the tags before a function gets an Order.
type Order struct {
	ID      int    `json:"id" validate:"gt=0"`
	Article string `json:"article" validate:"required"`
	Cents   int64  `json:"cents" validate:"gt=0"`
}

// Progress says how far an import is.
type Progress struct {
	Done int `json:"done"`
	Of   int `json:"of"`
}

// The codes of this service. Callers test for them with errors.Is.
const (
	noSuchOrder mpreg.Code = 2001
	idTaken     mpreg.Code = 2002
)

// store has the orders of a region. It keeps them in memory: your database goes here.
type store struct {
	region string

	mu     sync.RWMutex
	orders map[int]Order
}

func newStore(region string) *store { return &store{region: region, orders: make(map[int]Order)} }

// at returns the loc of the orders of a region.
func at(region string) string { return "region=" + region }

// register offers the functions under the same names as the other stores do. The loc tells them apart.
func (s *store) register(server *mpreg.Server) error {
	offer := func(name string, fn any, opts ...mpreg.FuncOption) error {
		return server.Register(name, mpreg.Func(fn, append(opts, mpreg.Idempotent())...), at(s.region))
	}
	return errors.Join(
		offer("orders.place", s.place, mpreg.Doc("Keeps an order.")),
		offer("orders.get", s.get, mpreg.Doc("Returns the order with an id.")),
		offer("orders.import", s.importAll, mpreg.Doc("Keeps many orders, and tells how far it is.")),
		offer("orders.export", s.export, mpreg.Doc("Returns all orders."), mpreg.MaxConcurrent(2)), // each call holds a copy of all
	)
}

// place takes the same order twice without harm, so a caller may repeat a call whose answer was lost.
func (s *store) place(o Order) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if before, ok := s.orders[o.ID]; ok && before != o {
		return mpreg.Errorf(idTaken, "another order has the id %d in %s", o.ID, s.region)
	}
	s.orders[o.ID] = o
	return nil
}

func (s *store) get(id int) (Order, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	o, ok := s.orders[id]
	if !ok {
		return o, mpreg.Errorf(noSuchOrder, "there is no order %d in %s", id, s.region)
	}
	return o, nil
}

// progressEvery is after how many orders an import tells its caller how far it is.
const progressEvery = 10_000

// importAll is a stream. It stops at the first error, and when its caller has gone.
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
