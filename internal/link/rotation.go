package link

import "container/list"

// A rotation is a queue of transfers in which callers take turns, however many transfers each has. The zero value is empty.
type rotation struct {
	byOwner map[int64]*transferList // none is empty
	order   list.List               // of those lists
}

// lateOwner takes turns like a caller, for the late transfers of all; see [overload].
const lateOwner = -1

func (r *rotation) push(t *transfer) { r.listOf(int64(t.caller)).push(t) }

// pushLate adds t ahead of the other late transfers.
func (r *rotation) pushLate(t *transfer) {
	late := r.listOf(lateOwner)
	late.insert(t, nil, late.first)
	t.late = true
}

// listOf returns the list of an owner, to which the caller must add a transfer.
func (r *rotation) listOf(owner int64) *transferList {
	transfers := r.byOwner[owner]
	if transfers == nil {
		if r.byOwner == nil {
			r.byOwner = make(map[int64]*transferList)
		}
		transfers = &transferList{rotation: r, owner: owner}
		transfers.place = r.order.PushBack(transfers)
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

// skipLate is like peek, but first passes the turn on from the late transfers.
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

// remove removes t. If it had the turn, that passes to the next caller.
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
	r.order.Remove(transfers.place)
	delete(r.byOwner, transfers.owner)
}
