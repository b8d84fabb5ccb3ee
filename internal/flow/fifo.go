package flow

// fifo is a queue that reuses its memory. The zero value is empty.
type fifo[T any] struct {
	items []T
	first int // index of the oldest item
}

func (q *fifo[T]) push(x T) {
	// A consumer that always lags never empties the queue, so compact it before growing.
	if q.first > 0 && len(q.items) == cap(q.items) {
		n := copy(q.items, q.items[q.first:])
		clear(q.items[n:])
		q.items, q.first = q.items[:n], 0
	}
	q.items = append(q.items, x)
}

// pop removes and returns the oldest item, if any.
func (q *fifo[T]) pop() (x T, ok bool) {
	if q.first == len(q.items) {
		q.items, q.first = q.items[:0], 0
		return x, false
	}
	x, q.items[q.first] = q.items[q.first], x
	q.first++
	return x, true
}
