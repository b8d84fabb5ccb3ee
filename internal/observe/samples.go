package observe

import (
	"hash/maphash"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
)

// maxSamples bounds the samples of one function between two calls of [Samples.Take].
const maxSamples = 128

// A Sample describes an attempt of a call, on this node or another. It holds none of the call's data.
type Sample struct {
	Arguments, Result Digest
	Key               uint64 // the routing key, or 0
	Error             string // see health.Fingerprint; empty after a success
	Stream            bool
	Items             int64

	Node, Loc string // where it ran; Node is empty for this one, which runs most of the calls that it sees
	Caller    string // the name of its identity
	Source    string // the calling function or host; empty if it is unknown
}

// A Digest is the size and hash of some encoded values.
type Digest struct {
	Size int64
	Hash uint64
}

var digestSeed = maphash.MakeSeed()

// Add includes a value. The order does not matter. Only the ends of a large value are read.
func (d *Digest) Add(data []byte) {
	n := min(len(data), 256)
	d.Size += int64(len(data))
	d.Hash += maphash.Bytes(digestSeed, data[:n]) + maphash.Bytes(digestSeed, data[len(data)-n:])
}

// Samples keeps a random sample of each function's calls. The zero value is ready, and safe for concurrent use.
type Samples struct{ functions perFunction[sampler] }

// A sampler holds the samples of one function. Whenever it is full, it drops half of them and halves its rate.
type sampler struct {
	halvings atomic.Uint32

	mu   sync.Mutex
	list []Sample
}

// A Selection says whether a call is sampled. The zero value is one that is not.
type Selection struct {
	sampler *sampler
	draw    uint32
}

// Select decides about a call that begins. It takes no lock.
func (s *Samples) Select(function string) Selection {
	return Selection{s.functions.get(function), rand.Uint32()}
}

// Wanted reports whether the call is within the current sampling rate, which may fall while it runs.
func (c Selection) Wanted() bool {
	return c.sampler != nil && c.draw&(1<<c.sampler.halvings.Load()-1) == 0
}

// Add records a call that is Wanted.
func (c Selection) Add(sample *Sample) {
	s := c.sampler
	s.mu.Lock()
	defer s.mu.Unlock()
	if !c.Wanted() {
		return
	}
	s.list = append(s.list, *sample)
	if len(s.list) >= maxSamples {
		s.list = slices.DeleteFunc(s.list, func(Sample) bool { return rand.IntN(2) == 0 })
		s.halvings.Add(1)
	}
}

// A Batch is the samples of a function over some time.
type Batch struct {
	Samples []Sample
	Calls   int64 // about how many they stand for
}

// Take returns a batch for each function that has ever been called, and starts the next.
func (s *Samples) Take() map[string]Batch {
	taken := make(map[string]Batch)
	for function, sampler := range s.functions.all {
		sampler.mu.Lock()
		taken[function] = Batch{Samples: sampler.list, Calls: int64(len(sampler.list)) << sampler.halvings.Load()}
		sampler.list = nil
		sampler.halvings.Store(0)
		sampler.mu.Unlock()
	}
	return taken
}

// perFunction holds a T for each of up to maxFunctions names. The zero value is ready, and safe for concurrent use.
type perFunction[T any] struct {
	values sync.Map
	count  atomic.Int32
}

// get returns nil for a name beyond the limit.
func (p *perFunction[T]) get(function string) *T {
	found, ok := p.values.Load(function)
	if !ok && p.count.Load() < maxFunctions {
		p.count.Add(1)
		found, _ = p.values.LoadOrStore(strings.Clone(function), new(T))
	}
	value, _ := found.(*T)
	return value
}

func (p *perFunction[T]) all(yield func(string, *T) bool) {
	p.values.Range(func(key, found any) bool {
		function, _ := key.(string)
		value, _ := found.(*T)
		return yield(function, value)
	})
}
