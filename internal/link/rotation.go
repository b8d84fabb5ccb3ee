package link

import "container/list"

// A rotation is a queue of transfers in which callers take turns, however many transfers each has. The zero value is empty.
type rotation struct {
	byCaller map[uint32]*transferList // none is empty
	order    list.List                // of those lists
}

func (r *rotation) push(t *transfer) {
	transfers := r.byCaller[t.caller]
	if transfers == nil {
		if r.byCaller == nil {
			r.byCaller = make(map[uint32]*transferList)
		}
		transfers = &transferList{rotation: r}
		transfers.place = r.order.PushBack(transfers)
		r.byCaller[t.caller] = transfers
	}
	transfers.push(t)
}

// peek returns the transfer whose turn it is, or nil.
func (r *rotation) peek() *transfer {
	if r.order.Len() == 0 {
		return nil
	}
	transfers, _ := r.order.Front().Value.(*transferList)
	return transfers.first
}

// pop removes and returns the transfer whose turn it is, or nil.
func (r *rotation) pop() *transfer {
	t := r.peek()
	if t != nil {
		r.order.MoveToBack(r.order.Front())
		t.unlist()
	}
	return t
}

// has reports whether a transfer of the caller is waiting.
func (r *rotation) has(caller uint32) bool { return r.byCaller[caller] != nil }

// forget removes a caller whose last transfer has left.
func (r *rotation) forget(caller uint32) {
	r.order.Remove(r.byCaller[caller].place)
	delete(r.byCaller, caller)
}
