package observe

import (
	"iter"
	"math/bits"
	"runtime"
	"sync"
	"sync/atomic"
)

// State that every call writes is split into stripes, so that processors do not take turns at one cache line.

// maxStripes bounds the memory of striped state, and the time to read all of it.
const maxStripes = 64

// stripes is a power of two. It exceeds the number of processors, because they choose without coordination.
var stripes = min(2<<bits.Len(uint(runtime.GOMAXPROCS(0)-1)), maxStripes)

// Go does not tell a goroutine its processor, but a pool keeps one item for each.
var (
	stripeTokens = sync.Pool{New: func() any { return new(int(stripesTaken.Add(1) % uint32(stripes))) }}
	stripesTaken atomic.Uint32
)

// Stripes returns the number of stripes, which is a power of two and never changes.
func Stripes() int { return stripes }

// Stripe returns the index of the calling processor's stripe. It is only a hint: the processor may change at any
// time, and two may share a stripe.
func Stripe() int {
	token, _ := stripeTokens.Get().(*int)
	i := *token
	stripeTokens.Put(token)
	return i
}

// A StripeHint saves most calls of [Stripe] for a pooled object, which tends to stay with one processor. The zero value
// is ready. It is not safe for concurrent use.
type StripeHint struct{ stripe, uses uint8 }

// Stripe is like the function, but looks again only now and then.
func (h *StripeHint) Stripe() int {
	if h.uses%16 == 0 {
		h.stripe = uint8(Stripe())
	}
	h.uses++
	return int(h.stripe)
}

// A Striped holds the parts of a statistic. Most statistics are never contended, so it has only one until Spread. T must
// be safe for concurrent use, and valid when zero. The zero value is ready, and safe for concurrent use.
type Striped[T any] struct {
	others atomic.Pointer[[]atomic.Pointer[T]] // by stripe; each is nil until it is used
	first  T
}

// Local returns the part that the caller should update.
func (s *Striped[T]) Local() *T {
	others := s.others.Load()
	if others == nil {
		return &s.first
	}
	part := &(*others)[Stripe()]
	if part.Load() == nil {
		part.CompareAndSwap(nil, new(T))
	}
	return part.Load()
}

// Spread gives each stripe a part of its own. Call it when two updates have collided.
func (s *Striped[T]) Spread() {
	if s.others.Load() == nil {
		s.others.CompareAndSwap(nil, new(make([]atomic.Pointer[T], stripes)))
	}
}

// All yields the parts.
func (s *Striped[T]) All() iter.Seq[*T] {
	return func(yield func(*T) bool) {
		others := s.others.Load()
		if !yield(&s.first) || others == nil {
			return
		}
		for i := range *others {
			if part := (*others)[i].Load(); part != nil && !yield(part) {
				return
			}
		}
	}
}
