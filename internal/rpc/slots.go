package rpc

import (
	"errors"
	"fmt"
	"math"
	"sync"

	"github.com/mpreg/mpreg/internal/link"
)

// errSlotsFull means that all slots are in use.
var errSlotsFull = errors.New("too many calls in flight")

// slotTable holds pending calls by ID. An ID has a generation in its upper 32 bits and an
// index in its lower 32, so a late, duplicate or forged response finds nothing even if the
// index was reused (short of 2^32 times). No ID is 0. The table does not allocate in a
// steady state, and is safe for concurrent use.
type slotTable[T any] struct {
	limit int64

	mu     sync.Mutex
	slots  []slot[T]
	free   uint32 // index of the last slot that was freed; valid while used < len(slots)
	used   int
	closed bool
}

type slot[T any] struct {
	generation uint32
	nextFree   uint32 // unless taken
	taken      bool
	value      T
}

// newSlotTable returns a table for at most limit values, or 2^32 − 1 if limit is not positive.
func newSlotTable[T any](limit int) slotTable[T] {
	if limit <= 0 {
		return slotTable[T]{limit: math.MaxUint32}
	}
	return slotTable[T]{limit: min(int64(limit), math.MaxUint32)}
}

// put stores v and returns its ID. It fails with errSlotsFull, or with [link.ErrClosed]
// after close or seal.
func (s *slotTable[T]) put(v T) (id uint64, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return 0, link.ErrClosed
	}
	if s.used == len(s.slots) {
		if int64(len(s.slots)) >= s.limit {
			return 0, fmt.Errorf("%w (limit %d)", errSlotsFull, s.limit)
		}
		s.free = uint32(len(s.slots))
		s.slots = append(s.slots, slot[T]{})
	}
	i := s.free
	e := &s.slots[i]
	s.free = e.nextFree
	s.used++
	if e.generation++; e.generation == 0 {
		e.generation = 1 // so that no id is 0
	}
	e.taken, e.value = true, v
	return uint64(e.generation)<<32 | uint64(i), nil
}

// get returns the value with this ID without removing it. The caller must allow for
// another goroutine taking the value at any time.
func (s *slotTable[T]) get(id uint64) (T, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if e := s.find(id); e != nil {
		return e.value, true
	}
	var zero T
	return zero, false
}

// take removes and returns the value with this ID.
func (s *slotTable[T]) take(id uint64) (T, bool) {
	var zero T
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.find(id)
	if e == nil {
		return zero, false
	}
	v := e.value
	e.taken, e.value = false, zero
	e.nextFree, s.free = s.free, uint32(id)
	s.used--
	return v, true
}

// find returns the slot with this id, or nil if there is none; mu is held.
func (s *slotTable[T]) find(id uint64) *slot[T] {
	i, generation := uint32(id), uint32(id>>32)
	if uint64(i) >= uint64(len(s.slots)) {
		return nil
	}
	if e := &s.slots[i]; e.taken && e.generation == generation {
		return e
	}
	return nil
}

// visit calls f with mu held, if there is a value with this ID.
func (s *slotTable[T]) visit(id uint64, f func(v T)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if e := s.find(id); e != nil {
		f(e.value)
	}
}

// each calls f for each value, with mu held.
func (s *slotTable[T]) each(f func(id uint64, v T)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range s.slots {
		if e := &s.slots[i]; e.taken {
			f(uint64(e.generation)<<32|uint64(i), e.value)
		}
	}
}

// len returns the number of stored values.
func (s *slotTable[T]) len() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.used
}

// close removes and returns all values, in no particular order. put fails afterwards, so
// that no call waits for a response that cannot arrive.
func (s *slotTable[T]) close() []T {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	var left []T
	for i := range s.slots {
		if s.slots[i].taken {
			left = append(left, s.slots[i].value)
		}
	}
	s.slots, s.used = nil, 0
	return left
}

// seal makes put fail but keeps the stored values, so a length of 0 is final.
func (s *slotTable[T]) seal() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
}
