package resultstore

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
	// errFull says that the store did not take a value. The caller still has it.
	errFull = errors.New("no room for another lease")

	// ErrGone says that there is no lease for a token. There may never have been
	// one.
	ErrGone = errors.New("the lease is gone: it was released, or ran out")
)

var errClosed = fmt.Errorf("%w: the store is closed", errFull)

// maxReads bounds the values that are read from the file at the same time.
const maxReads = 4

// UntilReleased is the time of a lease that does not run out.
const UntilReleased = time.Duration(math.MaxInt64)

// leaseConfig says what a Store may use. It has no defaults: a zero bound is zero.
type leaseConfig struct {
	// maxMemory bounds the bytes of values in memory. A value that would exceed it
	// goes to the file.
	maxMemory int64

	// maxTotal bounds the bytes of values in memory and in the file together. If
	// values of very different sizes come and go, the file can get twice as long.
	maxTotal int64

	// dir is the directory of the file; empty means os.TempDir(). The store does
	// not take values that can't be written there.
	dir string

	// log gets the failures of the file. Nil: nothing is logged.
	log *slog.Logger
}

// leaseTable holds values under leases. It is safe for concurrent use.
type leaseTable struct {
	config   leaseConfig
	warnOnce sync.Once // so that a full disk is logged once, not with each value

	// busy counts the timer, if it is set, and the calls that use the file or end
	// leases without holding mu. Close waits for busy. Nothing is added to busy
	// once the store is closed.
	busy sync.WaitGroup

	// readSlots bounds the values that are read at the same time: it has room for
	// maxReads. Each read takes as much memory as the file was made to save.
	readSlots chan struct{}

	mu           sync.Mutex
	leases       map[wire.Token]*lease
	expiry       expiryHeap // the leases that run out, by deadline
	timer        *time.Timer
	timerAt      time.Time // when the timer fires; zero if it is not set
	spool        *spool    // has the values that are not in memory; nil if there are none
	memory, disk int64
	closed       bool
}

// lease is a lease.
type lease struct {
	token    wire.Token
	deadline time.Time
	index    int          // in the queue; -1 if the lease does not run out
	value    *codec.Index // in memory; nil if it is in the file
	extent   *extent      // holds the value, unless it is nil
	onEnd    func()
}

// leaseStats says what a Store holds.
type leaseStats struct {
	leases       int
	memory, disk int64 // bytes of values
}

// newLeaseTable returns an empty Store. The caller must close it.
func newLeaseTable(c leaseConfig) *leaseTable {
	if c.log == nil {
		c.log = slog.New(slog.DiscardHandler)
	}
	return &leaseTable{config: c, readSlots: make(chan struct{}, maxReads), leases: make(map[wire.Token]*lease)}
}

// put keeps v for ttl and returns the token of the new lease. The lease ends when it
// is released, when it runs out, or when the store is closed. Put's caller learns
// of the end by ended, which the store calls once, unless it is nil. No lock is
// held then: ended may use the Store, but must not close it. The ended functions of
// several leases may run at the same time. If ttl is short, ended may run before Put
// returns.
//
// The error matches [errFull] if there is no room for v, or if the store is
// closed. There is no lease then, and ended is not called.
func (t *leaseTable) put(v codec.Value, ttl time.Duration, onEnd func()) (wire.Token, error) {
	l := &lease{value: codec.NewIndex(v), onEnd: onEnd}
	size := int64(len(v.Bytes()))
	if err := t.reserve(l, size); err != nil {
		return wire.Token{}, err
	}
	if l.extent != nil {
		defer t.busy.Done()
		if err := l.extent.write(t.config.dir, v); err != nil {
			t.warnOnce.Do(func() {
				t.config.log.Warn("a leased value could not be written to a file: such values are refused",
					"dir", t.config.dir, "err", err)
			})
			t.logCloseError(t.releaseExtent(l.extent))
			return wire.Token{}, fmt.Errorf("%w: its file can't be written", errFull) // without the name of a file: strangers may read it
		}
		l.value = nil
	}
	_, _ = rand.Read(l.token[:]) // it never fails
	t.mu.Lock()
	if t.closed {
		if l.extent == nil {
			t.memory -= size
		}
		t.mu.Unlock()
		t.logCloseError(t.releaseExtent(l.extent))
		return wire.Token{}, errClosed
	}
	t.leases[l.token] = l
	if ttl == UntilReleased {
		l.index = -1
	} else {
		l.deadline = time.Now().Add(ttl)
		heap.Push(&t.expiry, l)
		t.armTimer()
	}
	t.mu.Unlock()
	return l.token, nil
}

// reserve finds room for a value of size bytes. If the room is in a file, reserve
// sets l.file and adds one to t.busy.
func (t *leaseTable) reserve(l *lease, size int64) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch used := t.memory + t.disk; {
	case t.closed:
		return errClosed
	case size > t.config.maxTotal-used:
		return fmt.Errorf("%w: of %d bytes %d are taken, the value has %d", errFull, t.config.maxTotal, used, size)
	case size <= t.config.maxMemory-t.memory:
		t.memory += size
	default:
		return t.reserveFile(l, size)
	}
	return nil
}

// reserveFile finds room for a value in the file. mu is held.
func (t *leaseTable) reserveFile(l *lease, size int64) error {
	if t.spool == nil {
		t.spool = &spool{space: allocator{limit: min(t.config.maxTotal, math.MaxInt64/2) * 2}}
	}
	start, ok := t.spool.space.alloc(size)
	if !ok {
		return fmt.Errorf("%w: the file has no gap for %d bytes", errFull, size)
	}
	t.disk += size
	t.spool.values++
	t.busy.Add(1)
	l.extent = &extent{spool: t.spool, codec: l.value.Value().Codec(), start: start, size: size, refs: 1}
	return nil
}

// get returns the part of a value that path leads to, or the whole value if path is
// empty. found is false if the value has no such part. A value in a codec that
// can't be decoded here has no parts.
//
// The error matches [ErrGone] if there is no such lease, or if its file can't be
// read; the latter is logged. Each Get of a value in a file reads the file again.
func (t *leaseTable) get(token wire.Token, path []string) (v codec.Value, found bool, err error) {
	t.mu.Lock()
	l := t.find(token)
	if l == nil {
		t.mu.Unlock()
		return codec.Value{}, false, ErrGone
	}
	inMemory, e := l.value, l.extent
	if e != nil {
		e.refs++
		t.busy.Add(1)
	}
	t.mu.Unlock()
	switch {
	case e != nil:
		if v, err = t.read(e); err != nil || len(path) == 0 {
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
func (t *leaseTable) read(e *extent) (codec.Value, error) {
	defer t.busy.Done()
	t.readSlots <- struct{}{}
	v, err := e.read()
	<-t.readSlots
	t.logCloseError(t.releaseExtent(e))
	if err != nil {
		// err names a file, and the error that is returned may reach a stranger.
		t.config.log.Error("a leased value could not be read from its file", "err", err)
		return codec.Value{}, fmt.Errorf("its file can't be read: %w", ErrGone)
	}
	return v, nil
}

// inMemory reports whether there is a lease whose value is in memory: Get then needs no more of it.
func (t *leaseTable) inMemory(token wire.Token) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	l := t.find(token)
	return l != nil && l.extent == nil
}

// renew sets the end of a lease to ttl from now, unless the lease does not run out. It reports
// whether there is such a lease.
func (t *leaseTable) renew(token wire.Token, ttl time.Duration) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	l := t.find(token)
	if l == nil {
		return false
	}
	if l.index < 0 {
		return true
	}
	l.deadline = time.Now().Add(ttl)
	heap.Fix(&t.expiry, l.index)
	t.armTimer()
	return true
}

// release ends a lease. It reports whether there was such a lease.
func (t *leaseTable) release(token wire.Token) bool {
	t.mu.Lock()
	l := t.find(token)
	if l == nil {
		t.mu.Unlock()
		return false
	}
	t.remove(l)
	t.busy.Add(1)
	t.mu.Unlock()
	defer t.busy.Done()
	t.logCloseError(t.end(l))
	return true
}

// stats returns what the store holds. If a lease ends while its file is read, the
// value counts until the last read has ended.
func (t *leaseTable) stats() leaseStats {
	t.mu.Lock()
	defer t.mu.Unlock()
	return leaseStats{leases: len(t.leases), memory: t.memory, disk: t.disk}
}

// close ends all leases. It waits for leases that are ending and for calls under
// way. When Close returns, all files are removed, except those that the error
// names. A second Close does nothing.
func (t *leaseTable) close() error {
	t.mu.Lock()
	t.closed = true
	if t.timer != nil && t.timer.Stop() {
		t.busy.Done()
	}
	all := slices.Collect(maps.Values(t.leases))
	for _, l := range all {
		t.remove(l)
	}
	t.mu.Unlock()
	var errs []error
	for _, l := range all {
		errs = append(errs, t.end(l))
	}
	t.busy.Wait()
	return errors.Join(errs...)
}

// releaseExtent gives up one use of e, unless e is nil. With the last use of the last value it removes
// the file.
func (t *leaseTable) releaseExtent(e *extent) error {
	if e == nil || !t.unref(e) {
		return nil
	}
	return e.spool.close()
}

// unref gives up one use of e, and reports whether the file has no values any more.
func (t *leaseTable) unref(e *extent) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if e.refs--; e.refs > 0 {
		return false
	}
	t.disk -= e.size
	e.spool.space.free(e.start, e.size)
	if e.spool.values--; e.spool.values > 0 {
		return false
	}
	t.spool = nil // the next value gets a new file
	return true
}

// logCloseError logs that a file can't be removed.
func (t *leaseTable) logCloseError(err error) {
	if err != nil {
		t.config.log.Warn("the file of leased values is left behind", "err", err)
	}
}
