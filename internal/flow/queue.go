package flow

import "sync"

// chargeStep is the precision with which queued items are charged. It keeps small ones off shared counters.
const chargeStep = 4 << 10

// Config describes the window of a [Queue].
type Config struct {
	// Initial is the first and the smallest window. A part that is 0 is unlimited.
	Initial Amount

	// Fixed is for a sender that cannot follow a changing window. It may be waiting although it has credit, so
	// consumed items are also acknowledged whenever the queue is empty.
	Fixed bool

	// Budget, if not nil, is charged for the window or for the queued items, whichever is more. The window grows
	// only while the budget has memory to spare.
	Budget Budget

	// FreeInitial leaves the initial window uncharged, but not the items in it. It is for a window that is
	// too large to reserve for every stream.
	FreeInitial bool

	// Downstream is the number of windows that the items pass after this one. Until those are full, the reader of
	// this queue keeps up even if the final reader has paused, so the window does not grow.
	Downstream int
}

// Queue holds the items of a stream that have arrived and wait for their reader. The window bounds it. One
// goroutine reads it, and any may call the other methods.
type Queue[T any] struct {
	cfg     Config
	arrived chan struct{}

	mu       sync.Mutex
	entries  fifo[entry[T]]
	window   window
	held     Amount // the item that the reader is consuming
	reserved int64  // memory for the window
	charged  int64  // to the budget
	closed   bool
}

type entry[T any] struct {
	value T
	size  int64 // negative if the entry needs no credit
}

// NewQueue returns an empty queue, whose sender has no credit until [Queue.Open].
func NewQueue[T any](cfg Config) *Queue[T] {
	q := &Queue[T]{cfg: cfg, arrived: make(chan struct{}, 1)}
	q.window = window{initial: cfg.Initial, size: cfg.Initial, downstream: cfg.Downstream}
	return q
}

// Open returns the first credit, which the caller must pass to the sender. It is the initial window, unless from
// is what an earlier stream has learned.
func (q *Queue[T]) Open(from Estimate) Amount {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return Amount{}
	}
	q.settle(q.cfg.Initial)
	q.window.roundTrip.known = from.roundTrip
	if from.size != (Amount{}) && !q.cfg.Fixed {
		q.grow(from.size)
	}
	q.window.credit = q.window.size
	return q.window.size
}

// Push adds an item of size bytes. It reports false if the sender had no credit for it. After Close, it drops the item.
func (q *Queue[T]) Push(x T, size int64) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return true
	}
	if !q.window.arrive(Amount{Items: 1, Bytes: size}) {
		return false
	}
	q.entries.push(entry[T]{x, size})
	q.charge()
	signal(q.arrived)
	return true
}

// minBacklog is the size of the unconsumed items from which a reader counts as behind.
const minBacklog = 64 << 10

// CheckMemory returns an error if the stream must end for lack of memory, instead of getting an item of size bytes.
func (q *Queue[T]) CheckMemory(size int64) error {
	if q.cfg.Budget == nil {
		return nil
	}
	q.mu.Lock()
	backlog := q.window.unconsumed.Bytes
	q.mu.Unlock()
	if backlog < minBacklog {
		return nil
	}
	return q.cfg.Budget.CheckBacklog(size)
}

// PushFree adds an entry that needs no credit, such as the end of the stream. The caller must limit their number.
func (q *Queue[T]) PushFree(x T) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.closed {
		q.entries.push(entry[T]{x, -1})
		signal(q.arrived)
	}
}

// Arrived returns a channel that is signaled when an entry may have been added.
func (q *Queue[T]) Arrived() <-chan struct{} { return q.arrived }

// Next removes the oldest entry, if there is one. The item that it returned before now counts as consumed. Unless
// grant is zero, the caller must pass it to the sender, whatever ok is.
func (q *Queue[T]) Next() (x T, ok bool, grant Amount) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return x, false, Amount{}
	}
	e, ok := q.entries.pop()
	grant = q.consumeHeld(!ok)
	if ok && e.size >= 0 {
		q.held = Amount{Items: 1, Bytes: e.size}
		q.window.publish()
	}
	return e.value, ok, grant
}

// consumeHeld consumes the reader's item, and returns the credit that is due. idle means that the reader has to wait for
// the next one. mu is held.
func (q *Queue[T]) consumeHeld(idle bool) (grant Amount) {
	w := &q.window
	adapts := w.downstream == 0 && !q.cfg.Fixed
	due := q.held.Items > 0 && w.consume(q.held)
	q.held = Amount{}
	if due && adapts {
		w.assess()
	}
	switch {
	case idle && w.wanted != (Amount{}):
		q.grow(w.nextSize(q.cfg.Downstream > 0))
		w.wanted = Amount{}
	case due, idle && q.cfg.Fixed && w.consumed.Items > 0:
	default:
		q.charge()
		return Amount{}
	}
	grant = w.refill()
	q.settle(w.outstanding())
	return grant
}

// Extend counts credit that the caller grants besides the window.
func (q *Queue[T]) Extend(grant Amount) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.window.credit = q.window.credit.plus(grant)
}

// grow enlarges the window, unless the budget cannot spare the memory. mu is held.
func (q *Queue[T]) grow(size Amount) {
	if more := q.reservation(size) - q.charged; more > 0 && q.cfg.Budget != nil {
		if !q.cfg.Budget.TryReserve(more) {
			return
		}
		q.charged += more
	}
	q.window.size = size
}

// memory returns the memory of so many items. Without a limit on their number, their sizes include the overhead.
func (q *Queue[T]) memory(a Amount) int64 {
	if q.cfg.Initial.Items == 0 {
		return a.Bytes
	}
	return max(a.Bytes, 0) + a.Items*ItemOverhead
}

// reservation returns the memory to charge for a window.
func (q *Queue[T]) reservation(window Amount) int64 {
	if q.cfg.FreeInitial {
		return q.memory(window) - q.memory(q.cfg.Initial)
	}
	return q.memory(window)
}

// settle reserves the memory for a window. mu is held.
func (q *Queue[T]) settle(window Amount) {
	q.reserved = q.reservation(window)
	q.charge()
}

// charge brings the budget up to date. mu is held.
func (q *Queue[T]) charge() {
	if q.cfg.Budget == nil {
		return
	}
	queued := q.memory(q.window.unconsumed.minus(q.held)) &^ (chargeStep - 1)
	if due := max(q.reserved, queued); due != q.charged {
		q.cfg.Budget.Charge(due - q.charged)
		q.charged = due
	}
}

// Close drops the entries and releases their memory. It returns what the stream has learned. It is idempotent.
func (q *Queue[T]) Close() Estimate {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return Estimate{}
	}
	q.closed = true
	q.entries = fifo[entry[T]]{}
	if q.charged != 0 {
		q.cfg.Budget.Charge(-q.charged)
	}
	signal(q.arrived)
	if q.window.size == q.cfg.Initial {
		return Estimate{}
	}
	return Estimate{size: q.window.size, roundTrip: q.window.roundTrip.known}
}
