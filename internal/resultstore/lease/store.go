// Package lease keeps results of functions for other nodes to fetch. Each result
// is held under a lease: a random token, and a time after which the result is
// dropped.
//
// A node that answers a call puts a large result into its [Store] and sends the
// token instead of the result. Other nodes that have the token may then get the
// value or a part of it, renew the lease, or release it. The package knows
// nothing of links: its caller serves these requests.
//
// Values stay in memory up to a bound, and beyond it in a temporary file.
package lease

import (
	"container/heap"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/wire"
)

// Errors of a Store.
var (
	// ErrFull says that the store did not take a value. The caller still has it.
	ErrFull = errors.New("no room for another lease")

	// ErrGone says that there is no lease for a token. There may never have been
	// one.
	ErrGone = errors.New("the lease is gone: it was released, or ran out")
)

var errClosed = fmt.Errorf("%w: the store is closed", ErrFull)

// maxReads bounds the values that are read from the file at the same time.
const maxReads = 4

// Unlimited is the time of a lease that does not run out.
const Unlimited = time.Duration(math.MaxInt64)

// Config says what a Store may use. It has no defaults: a zero bound is zero.
type Config struct {
	// Memory bounds the bytes of values in memory. A value that would exceed it
	// goes to the file.
	Memory int64

	// Total bounds the bytes of values in memory and in the file together. If
	// values of very different sizes come and go, the file can get twice as long.
	Total int64

	// Dir is the directory of the file; empty means os.TempDir(). The store does
	// not take values that can't be written there.
	Dir string

	// Logger gets the failures of the file. Nil: nothing is logged.
	Logger *slog.Logger
}

// Store holds values under leases. It is safe for concurrent use.
type Store struct {
	config Config
	failed sync.Once // so that a full disk is logged once, not with each value

	// busy counts the timer, if it is set, and the calls that use the file or end
	// leases without holding mu. Close waits for busy. Nothing is added to busy
	// once the store is closed.
	busy sync.WaitGroup

	// reading bounds the values that are read at the same time: it has room for
	// maxReads. Each read takes as much memory as the file was made to save.
	reading chan struct{}

	mu           sync.Mutex
	leases       map[wire.Token]*entry
	queue        queue // the leases that run out, by deadline
	timer        *time.Timer
	wake         time.Time // when the timer fires; zero if it is not set
	spool        *spool    // has the values that are not in memory; nil if there are none
	memory, disk int64
	closed       bool
}

// entry is a lease.
type entry struct {
	token    wire.Token
	deadline time.Time
	index    int          // in the queue; -1 if the lease does not run out
	value    *codec.Index // in memory; nil if it is in the file
	file     *spooled     // holds the value, unless it is nil
	ended    func()
}

// Stats says what a Store holds.
type Stats struct {
	Leases       int
	Memory, Disk int64 // bytes of values
}

// New returns an empty Store. The caller must close it.
func New(c Config) *Store {
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	return &Store{config: c, reading: make(chan struct{}, maxReads), leases: make(map[wire.Token]*entry)}
}

// Put keeps v for d and returns the token of the new lease. The lease ends when it
// is released, when it runs out, or when the store is closed. Put's caller learns
// of the end by ended, which the store calls once, unless it is nil. No lock is
// held then: ended may use the Store, but must not close it. The ended functions of
// several leases may run at the same time. If d is short, ended may run before Put
// returns.
//
// The error matches [ErrFull] if there is no room for v, or if the store is
// closed. There is no lease then, and ended is not called.
func (s *Store) Put(v codec.Value, d time.Duration, ended func()) (wire.Token, error) {
	e := &entry{value: codec.NewIndex(v), ended: ended}
	size := int64(len(v.Bytes()))
	if err := s.reserve(e, size); err != nil {
		return wire.Token{}, err
	}
	if e.file != nil {
		defer s.busy.Done()
		if err := e.file.write(s.config.Dir, v); err != nil {
			s.failed.Do(func() {
				s.config.Logger.Warn("a leased value could not be written to a file: such values are refused",
					"dir", s.config.Dir, "err", err)
			})
			s.report(s.unuse(e.file))
			return wire.Token{}, fmt.Errorf("%w: its file can't be written", ErrFull) // without the name of a file: strangers may read it
		}
		e.value = nil
	}
	_, _ = rand.Read(e.token[:]) // it never fails
	s.mu.Lock()
	if s.closed {
		if e.file == nil {
			s.memory -= size
		}
		s.mu.Unlock()
		s.report(s.unuse(e.file))
		return wire.Token{}, errClosed
	}
	s.leases[e.token] = e
	if d == Unlimited {
		e.index = -1
	} else {
		e.deadline = time.Now().Add(d)
		heap.Push(&s.queue, e)
		s.arm()
	}
	s.mu.Unlock()
	return e.token, nil
}

// reserve finds room for a value of size bytes. If the room is in a file, reserve
// sets e.file and adds one to s.busy.
func (s *Store) reserve(e *entry, size int64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch used := s.memory + s.disk; {
	case s.closed:
		return errClosed
	case size > s.config.Total-used:
		return fmt.Errorf("%w: of %d bytes %d are taken, the value has %d", ErrFull, s.config.Total, used, size)
	case size <= s.config.Memory-s.memory:
		s.memory += size
	default:
		return s.reserveFile(e, size)
	}
	return nil
}

// reserveFile finds room for a value in the file. mu is held.
func (s *Store) reserveFile(e *entry, size int64) error {
	if s.spool == nil {
		s.spool = &spool{space: space{most: min(s.config.Total, math.MaxInt64/2) * 2}}
	}
	start, ok := s.spool.space.take(size)
	if !ok {
		return fmt.Errorf("%w: the file has no gap for %d bytes", ErrFull, size)
	}
	s.disk += size
	s.spool.values++
	s.busy.Add(1)
	e.file = &spooled{in: s.spool, codec: e.value.Value().Codec(), start: start, size: size, uses: 1}
	return nil
}

// Get returns the part of a value that path leads to, or the whole value if path is
// empty. found is false if the value has no such part. A value in a codec that
// can't be decoded here has no parts.
//
// The error matches [ErrGone] if there is no such lease, or if its file can't be
// read; the latter is logged. Each Get of a value in a file reads the file again.
func (s *Store) Get(t wire.Token, path []string) (v codec.Value, found bool, err error) {
	s.mu.Lock()
	e := s.find(t)
	if e == nil {
		s.mu.Unlock()
		return codec.Value{}, false, ErrGone
	}
	inMemory, f := e.value, e.file
	if f != nil {
		f.uses++
		s.busy.Add(1)
	}
	s.mu.Unlock()
	switch {
	case f != nil:
		if v, err = s.read(f); err != nil || len(path) == 0 {
			return v, err == nil, err
		}
		v, found = v.Get(path...)
	case len(path) == 0:
		return inMemory.Value(), true, nil
	default:
		v, found = inMemory.Get(path...)
	}
	return v, found, nil
}

// read reads a value from the file, and gives up a use of it.
func (s *Store) read(f *spooled) (codec.Value, error) {
	defer s.busy.Done()
	s.reading <- struct{}{}
	v, err := f.read()
	<-s.reading
	s.report(s.unuse(f))
	if err != nil {
		// err names a file, and the error that is returned may reach a stranger.
		s.config.Logger.Error("a leased value could not be read from its file", "err", err)
		return codec.Value{}, fmt.Errorf("its file can't be read: %w", ErrGone)
	}
	return v, nil
}

// InMemory reports whether there is a lease whose value is in memory: Get then needs no more of it.
func (s *Store) InMemory(t wire.Token) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.find(t)
	return e != nil && e.file == nil
}

// Renew sets the end of a lease to d from now, unless the lease does not run out. It reports
// whether there is such a lease.
func (s *Store) Renew(t wire.Token, d time.Duration) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.find(t)
	if e == nil {
		return false
	}
	if e.index < 0 {
		return true
	}
	e.deadline = time.Now().Add(d)
	heap.Fix(&s.queue, e.index)
	s.arm()
	return true
}

// Release ends a lease. It reports whether there was such a lease.
func (s *Store) Release(t wire.Token) bool {
	s.mu.Lock()
	e := s.find(t)
	if e == nil {
		s.mu.Unlock()
		return false
	}
	s.remove(e)
	s.busy.Add(1)
	s.mu.Unlock()
	defer s.busy.Done()
	s.report(s.end(e))
	return true
}

// Stats returns what the store holds. If a lease ends while its file is read, the
// value counts until the last read has ended.
func (s *Store) Stats() Stats {
	s.mu.Lock()
	defer s.mu.Unlock()
	return Stats{Leases: len(s.leases), Memory: s.memory, Disk: s.disk}
}

// Close ends all leases. It waits for leases that are ending and for calls under
// way. When Close returns, all files are removed, except those that the error
// names. A second Close does nothing.
func (s *Store) Close() error {
	s.mu.Lock()
	s.closed = true
	if s.timer != nil && s.timer.Stop() {
		s.busy.Done()
	}
	all := slices.Collect(maps.Values(s.leases))
	for _, e := range all {
		s.remove(e)
	}
	s.mu.Unlock()
	var errs []error
	for _, e := range all {
		errs = append(errs, s.end(e))
	}
	s.busy.Wait()
	return errors.Join(errs...)
}

// unuse gives up one use of f, unless f is nil. With the last use of the last value it removes
// the file.
func (s *Store) unuse(f *spooled) error {
	if f == nil || !s.given(f) {
		return nil
	}
	return f.in.close()
}

// given gives up one use of f, and reports whether the file has no values any more.
func (s *Store) given(f *spooled) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if f.uses--; f.uses > 0 {
		return false
	}
	s.disk -= f.size
	f.in.space.give(f.start, f.size)
	if f.in.values--; f.in.values > 0 {
		return false
	}
	s.spool = nil // the next value gets a new file
	return true
}

// report logs that a file can't be removed.
func (s *Store) report(err error) {
	if err != nil {
		s.config.Logger.Warn("the file of leased values is left behind", "err", err)
	}
}
