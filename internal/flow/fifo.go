package flow

// The blocks of a fifo grow with its length, so that a short one costs little and a long one is never copied.
const (
	minBlock = 4
	maxBlock = 256
)

// fifo is a queue that reuses its memory, and gives it back as it shrinks. The zero value is empty.
type fifo[T any] struct {
	first, last *block[T]
	from        int       // index of the oldest item in first
	spare       *block[T] // empty; may be nil
}

type block[T any] struct {
	items []T
	next  *block[T]
}

func (q *fifo[T]) push(x T) {
	if q.last == nil || len(q.last.items) == cap(q.last.items) {
		q.addBlock()
	}
	q.last.items = append(q.last.items, x)
}

func (q *fifo[T]) addBlock() {
	if q.last == nil {
		q.first = &block[T]{items: make([]T, 0, minBlock)}
		q.last = q.first
		return
	}
	b := q.spare
	if b == nil || cap(b.items) < cap(q.last.items) {
		b = &block[T]{items: make([]T, 0, min(4*cap(q.last.items), maxBlock))}
	}
	q.last.next = b
	q.last = b
	q.spare = nil
}

// pop removes and returns the oldest item, if any.
func (q *fifo[T]) pop() (x T, ok bool) {
	b := q.first
	if b == nil || len(b.items) == 0 {
		return x, false
	}
	x, b.items[q.from] = b.items[q.from], x
	if q.from++; q.from < len(b.items) {
		return x, true
	}
	q.from = 0
	b.items = b.items[:0]
	if b != q.last {
		q.first = b.next
		b.next = nil
		q.spare = b
	}
	return x, true
}
