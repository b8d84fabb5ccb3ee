package admission

import (
	"cmp"
	"container/heap"
	"container/list"
	"math"
)

// A CallerKey tells the callers of a function apart, so that a [Queue] can be fair to them. Two callers with the same key
// share their turns.
type CallerKey uint32

// usageHalfLife is after how many slots per known caller all usage is halved. With more, a light caller keeps its priority
// through longer bursts, but a new heavy caller also takes more slots in a row before it has caught up.
const usageHalfLife = 8

// callers groups the waiting calls of a queue by caller, and remembers how much each caller has used the slots lately. The zero
// value is empty.
type callers struct {
	byKey     map[CallerKey]*caller // those with usage or waiting calls
	neediest  callerHeap[byNeed]    // those with waiting calls
	greediest callerHeap[byShare]   // the same
	untilAged int                   // slots until usage is halved
	served    float64               // the typical usage of the callers that get the slots
}

type caller struct {
	usage   float64   // its time in slots, in mean durations, with exponential decay
	waiting list.List // of *waiter, in arrival order unless one has overtaken others

	abandoned int // grows when its calls are canceled in their slots, and falls when they finish

	needIndex, shareIndex int // in the heaps
}

func (c *caller) oldest() *waiter { return waiterOf(c.waiting.Front()) }

// share returns how much of the function the caller has had and is asking for.
func (c *caller) share() float64 { return c.usage + float64(c.waiting.Len()) }

// next returns the oldest call of the caller with the least usage, or nil.
func (cs *callers) next() *waiter {
	if len(cs.neediest) == 0 {
		return nil
	}
	return cs.neediest[0].oldest()
}

// excess returns the call that should make room for one from key, or nil. It is the newest of the caller with the largest
// share, if that remains the larger one, or if that caller has several calls waiting and key has none.
func (cs *callers) excess(key CallerKey) *waiter {
	if len(cs.greediest) == 0 {
		return nil
	}
	greediest := cs.greediest[0]
	c := cmp.Or(cs.byKey[key], new(caller))
	if greediest.share() >= c.share()+2 || greediest.waiting.Len() > 1 && c.waiting.Len() == 0 {
		return waiterOf(greediest.waiting.Back())
	}
	return nil
}

// add adds a call behind the others of its caller, or else before the given one of those.
func (cs *callers) add(w, before *waiter) {
	c := cs.get(w.Caller)
	w.caller = c
	w.ofCaller = c.waiting.PushBack(w)
	if before != nil {
		c.waiting.MoveBefore(w.ofCaller, before.ofCaller)
	}
	if c.waiting.Len() > 1 {
		cs.reorder(c)
		return
	}
	heap.Push(&cs.neediest, c)
	heap.Push(&cs.greediest, c)
}

func (cs *callers) remove(w *waiter) {
	c := w.caller
	if c.waiting.Len() == 1 { // first, because the heaps compare its call
		heap.Remove(&cs.neediest, c.needIndex)
		heap.Remove(&cs.greediest, c.shareIndex)
	}
	c.waiting.Remove(w.ofCaller)
	w.caller = nil
	cs.reorder(c)
	if c.share() == 0 {
		delete(cs.byKey, w.Caller)
	}
}

// isLight reports whether a waiting caller has used the slots clearly less than those that get them. During a burst of its
// own, it is the one that gets them, so it is also compared with the heaviest.
func (cs *callers) isLight(c *caller) bool {
	return c.usage+2 < max(cs.served, cs.greediest[0].usage/2)
}

// correct replaces the charge for a call that has ended with its duration, relative to the mean.
func (cs *callers) correct(key CallerKey, duration float64) {
	if c := cs.byKey[key]; c != nil {
		c.usage = max(c.usage+duration-1, 0)
		cs.reorder(c)
	}
}

// Each canceled call adds cancelWeight to caller.abandoned, and each finished one subtracts 1, until it reaches abandonLimit.
const (
	cancelWeight = 4
	abandonLimit = 8 * cancelWeight
)

// givesUp reports whether the caller keeps canceling calls that have got a slot. It probably has a timeout that it does not send,
// like most HTTP clients. That holds until usage is forgotten, because its calls finish once the queue takes it into account.
func (c *caller) givesUp() bool { return c.abandoned >= abandonLimit }

// recordEnd records whether a call has finished, or was canceled in its slot.
func (cs *callers) recordEnd(key CallerKey, canceled bool) {
	switch c := cs.byKey[key]; {
	case c == nil, c.givesUp():
	case canceled:
		c.abandoned += cancelWeight
	default:
		c.abandoned = max(c.abandoned-1, 0)
	}
}

// charge records that a caller got a slot, for a call of the mean duration.
func (cs *callers) charge(key CallerKey) {
	c := cs.get(key)
	cs.served += (c.usage - cs.served) / 4
	c.usage++
	cs.reorder(c)
	cs.untilAged--
	if cs.untilAged <= 0 {
		cs.age()
	}
}

// age halves all usage, and forgets the callers that have none left.
func (cs *callers) age() {
	for key, c := range cs.byKey {
		c.usage = math.Floor(c.usage / 2)
		if c.share() == 0 {
			delete(cs.byKey, key)
		}
	}
	cs.served /= 2
	heap.Init(&cs.neediest)
	heap.Init(&cs.greediest)
	cs.untilAged = usageHalfLife * min(max(len(cs.byKey), 1), maxKnownCallers)
}

// maxKnownCallers bounds the half-life, and with it the number of callers that are remembered.
const maxKnownCallers = 1 << 10

func (cs *callers) get(key CallerKey) *caller {
	if cs.byKey == nil {
		cs.byKey = make(map[CallerKey]*caller)
	}
	if cs.byKey[key] == nil {
		cs.byKey[key] = new(caller)
	}
	return cs.byKey[key]
}

func (cs *callers) reorder(c *caller) {
	if c.waiting.Len() > 0 {
		heap.Fix(&cs.neediest, c.needIndex)
		heap.Fix(&cs.greediest, c.shareIndex)
	}
}

// A callerOrder is the order of a callerHeap.
type callerOrder interface {
	less(a, b *caller) bool
	setIndex(c *caller, i int)
}

// byNeed puts the least usage first, and then the oldest call.
type byNeed struct{}

func (byNeed) setIndex(c *caller, i int) { c.needIndex = i }

func (byNeed) less(a, b *caller) bool {
	if a.usage != b.usage {
		return a.usage < b.usage
	}
	return a.oldest().number < b.oldest().number
}

// byShare puts the largest share first.
type byShare struct{}

func (byShare) setIndex(c *caller, i int) { c.shareIndex = i }
func (byShare) less(a, b *caller) bool    { return a.share() > b.share() }

// A callerHeap implements [heap.Interface].
type callerHeap[O callerOrder] []*caller

func (h *callerHeap[O]) Len() int { return len(*h) }

func (h *callerHeap[O]) Less(i, j int) bool {
	var order O
	return order.less((*h)[i], (*h)[j])
}

func (h *callerHeap[O]) Swap(i, j int) {
	a, b := (*h)[i], (*h)[j]
	h.set(i, b)
	h.set(j, a)
}

func (h *callerHeap[O]) Push(x any) {
	c, _ := x.(*caller)
	*h = append(*h, nil)
	h.set(len(*h)-1, c)
}

func (h *callerHeap[O]) Pop() any {
	last := len(*h) - 1
	c := (*h)[last]
	(*h)[last] = nil
	*h = (*h)[:last]
	return c
}

func (h *callerHeap[O]) set(i int, c *caller) {
	var order O
	order.setIndex(c, i)
	(*h)[i] = c
}
