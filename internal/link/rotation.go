package link

import "container/list"

// A rotation is a round-robin queue of transfers that is fair between callers, however many transfers each has. A
// caller is the client on whose behalf a message is sent; see [SendOptions]. Each caller owns a first-in, first-out
// list, and the lists take turns. If caller A queues a1, a2 and a3, and then B queues b1, the order is a1, b1, a2, a3.
//
// The zero value is empty.
type rotation struct {
	// byOwner maps a caller, or lateOwner, to its list. A list is removed as soon as it is empty.
	byOwner map[int64]*transferList
	// order holds the lists of byOwner. The list at the front has the turn.
	order list.List
}

// lateOwner owns one extra list, to which an overloaded link moves the transfers of any caller that have waited too
// long; see overload.go. The list is last in, first out. It takes turns like a caller's list, unless skipLate passes
// over it.
const lateOwner = -1

func (r *rotation) push(t *transfer) { r.listOf(int64(t.caller)).push(t) }

// pushLate adds t ahead of the other late transfers.
func (r *rotation) pushLate(t *transfer) {
	late := r.listOf(lateOwner)
	late.insert(t, nil, late.first)
	t.late = true
}

// listOf returns the list of an owner, and creates it at the back of the rotation if necessary. A transfer must be
// added to the result, because peek assumes that no list is empty.
func (r *rotation) listOf(owner int64) *transferList {
	transfers := r.byOwner[owner]
	if transfers == nil {
		if r.byOwner == nil {
			r.byOwner = make(map[int64]*transferList)
		}
		transfers = &transferList{rotation: r, owner: owner}
		transfers.element = r.order.PushBack(transfers)
		r.byOwner[owner] = transfers
	}
	return transfers
}

// peek returns the transfer whose turn it is, or nil.
func (r *rotation) peek() *transfer {
	if r.order.Len() == 0 {
		return nil
	}
	transfers, _ := r.order.Front().Value.(*transferList)
	return transfers.first
}

// skipLate is like peek, but first moves the list of late transfers to the back if that list has the turn. It therefore
// returns a late transfer only if no other transfer waits.
func (r *rotation) skipLate() *transfer {
	if t := r.peek(); t != nil && t.late {
		r.order.MoveToBack(r.order.Front())
	}
	return r.peek()
}

// pop removes and returns the transfer whose turn it is, or nil.
func (r *rotation) pop() *transfer {
	t := r.peek()
	if t != nil {
		r.remove(t)
	}
	return t
}

// remove removes t. If t had the turn, the turn passes to the next caller.
func (r *rotation) remove(t *transfer) {
	if r.peek() == t {
		r.order.MoveToBack(r.order.Front())
	}
	t.unlist()
}

// has reports whether a transfer of the caller is waiting.
func (r *rotation) has(caller uint32) bool { return r.byOwner[int64(caller)] != nil }

// forget removes a list whose last transfer has left.
func (r *rotation) forget(transfers *transferList) {
	r.order.Remove(transfers.element)
	delete(r.byOwner, transfers.owner)
}
