package link

import (
	"slices"

	"github.com/mpreg/mpreg/internal/wire"
)

const (
	// promptBytes is the size of the largest message that goes ahead of bulk transfers, and how much a stream that was idle
	// may send ahead of them.
	promptBytes = 4 << 10

	// promptBacklog is how much may be waiting ahead of such a message. More of them are bulk, or they would block smaller
	// ones. For those it is larger in proportion.
	promptBacklog = 64 << 10

	// shortRatio is how many times smaller than the average a large message must be to start without waiting for others to
	// end. One of a similar size would gain little from that.
	shortRatio = 4
)

// scheduler decides the order in which the messages of a link are written.
//
// While the socket keeps up, there is nothing to decide, and a message goes directly to the output. Otherwise it waits in
// a transfer, where it can still be withdrawn. Every write has control messages, then the prompt transfers, which are
// small and new, and then the bulk transfers, by caller, with at least one turn for each of the three. So a small message
// waits for the writes that are in progress, however many transfers there are, and no transfer starves. This is how fq_codel
// treats sparse flows (RFC 8290).
type scheduler struct {
	framed   bool
	progress bool   // the peer has asked for progress messages
	out      output // the next write
	blocked  bool   // the flusher is waiting for the socket

	control     transferList
	prompt      transferList
	bulk        rotation
	needLane    rotation // their large frames wait for a lane
	lanes       lanes
	fragmenting *transfer // has begun a large message, which nothing may interrupt on an unframed link

	overload overload

	calls map[Call]*transfer // those that can be withdrawn

	copies     queueCost // of the small messages, until they are written
	large      queueCost // of the large messages
	largeCount int
	backlog    backlog // bytes of the small messages
}

// backlogged reports whether any transfer waits for its turn.
func (s *scheduler) backlogged() bool {
	return s.control.first != nil || s.prompt.first != nil || s.bulk.peek() != nil || s.fragmenting != nil
}

func (s *scheduler) empty() bool { return s.out.len() == 0 && !s.backlogged() }

// keepsUp reports whether a message of size bytes may go directly to the output.
func (s *scheduler) keepsUp(size int) bool {
	return size <= LargeMessage && !s.blocked && !s.backlogged() && s.out.len()+size <= 2*flushBytes
}

// addDirect adds a message to the output.
func (s *scheduler) addDirect(kind Kind, size int, parts [][]byte) {
	s.charge(size)
	s.write(kind, size, parts)
}

// add adds a message to a transfer. A large one is not copied, and must be the last until it has left. control is as in
// [SendOptions].
func (s *scheduler) add(t *transfer, kind Kind, size int, parts [][]byte, control bool) {
	if size > LargeMessage {
		t.large = &largeSend{kind: kind, size: size, left: size, rest: slices.Clone(parts), short: s.isShort(size)}
		s.large += queueCost(size + overhead)
		s.largeCount++
	} else {
		s.charge(size)
		t.addCopy(kind, size, parts)
	}
	switch {
	case t.list != nil:
	case control && (size <= LargeMessage || !s.framed):
		s.control.push(t)
	case size <= promptBytes && s.prompt.bytes <= promptBacklog*promptBytes/max(size, 1):
		s.prompt.push(t)
	default:
		s.requeue(t)
	}
}

// isShort reports whether a large message of size bytes is much smaller than those in the queue.
func (s *scheduler) isShort(size int) bool {
	return s.largeCount > 0 && size <= int(s.large)/s.largeCount/shortRatio
}

// isNewCaller reports whether a caller has no bulk transfer, while others have.
func (s *scheduler) isNewCaller(caller uint32) bool {
	return s.bulk.peek() != nil && !s.bulk.has(caller) && !s.needLane.has(caller)
}

// charge accounts for a small message.
func (s *scheduler) charge(size int) {
	s.copies += queueCost(size + overhead)
	s.backlog.add(size)
}

// write encodes a small message.
func (s *scheduler) write(kind Kind, size int, parts [][]byte) {
	if s.framed {
		s.out.pack(size, parts)
	} else {
		s.out.frame(finBit|byte(kind), size, nil, parts)
	}
	s.out.count++
	s.out.cost += size + overhead
	s.out.copied += size
}

// take returns the data of the next write, which must be passed to release afterwards.
func (s *scheduler) take() output {
	if s.fragmenting != nil {
		s.writeFragment()
		return s.out.take()
	}
	s.serve(s.control.pop, promptBytes, chunkBytes-promptBytes)
	s.serve(s.prompt.pop, promptBytes, chunkBytes-promptBytes)
	s.serve(s.popBulk, chunkBytes, chunkBytes)
	return s.out.take()
}

func (s *scheduler) popBulk() *transfer {
	s.overload.deferLate(&s.bulk)
	return s.bulk.pop()
}

// serve gives the transfers from pop turns of about the given size: one, and more until the output has enough.
func (s *scheduler) serve(pop func() *transfer, turn, enough int) {
	for s.fragmenting == nil {
		t := pop()
		if t == nil {
			return
		}
		s.turn(t, turn)
		if s.out.len() >= enough {
			return
		}
	}
}

// release accounts for an output that was written or dropped.
func (s *scheduler) release(out *output) {
	s.copies -= queueCost(out.cost)
	s.backlog.add(-out.copied)
	out.release()
	if len(s.calls) == 0 {
		s.calls = nil
	}
}

// turn moves about limit bytes of a transfer to the output, or one message or piece if that is more.
func (s *scheduler) turn(t *transfer, limit int) {
	switch {
	case t.copies != nil:
		s.writeCopies(t, limit)
	case s.framed:
		s.beginLarge(t)
		t.large.writeChunk(&s.out)
		if t.large.left == 0 {
			s.endLarge(t)
		}
	default:
		s.beginLarge(t)
		if s.progress {
			notice := wire.AppendProgress(nil, t.large.size)
			s.addDirect(Text, len(notice), [][]byte{notice})
		}
		s.fragmenting = &transfer{large: t.large, changed: t.changed} // the rest can no longer be withdrawn
		t.large = nil
		s.writeFragment()
	}
	s.requeue(t)
}

func (s *scheduler) writeCopies(t *transfer, limit int) {
	for written := 0; len(t.records()) > 0; {
		if _, next, _ := cutRecord(t.records()); written > 0 && written+len(next) > limit {
			break
		}
		kind, data := t.cutCopy()
		t.updateTimeout(data)
		s.write(kind, len(data), [][]byte{data})
		written += len(data) + 1
	}
	t.trim()
	t.wakeSender()
}

func (s *scheduler) beginLarge(t *transfer) {
	if !t.large.started() {
		t.updateTimeout(t.large.rest[0])
	}
}

func (s *scheduler) writeFragment() {
	t := s.fragmenting
	t.large.writeFragment(&s.out)
	if t.large.left == 0 {
		s.fragmenting = nil
		s.endLarge(t)
	}
}

// endLarge removes the large message of t, and passes its lane on.
func (s *scheduler) endLarge(t *transfer) {
	s.large -= queueCost(t.large.size + overhead)
	s.largeCount--
	s.lanes.close(t.large)
	t.large = nil
	t.wakeSender()
	for {
		s.overload.deferLate(&s.needLane)
		if next := s.needLane.peek(); next == nil || !s.openLane(next.large) {
			return
		}
		s.bulk.push(s.needLane.pop())
	}
}

// openLane gives m a lane if it may have one.
func (s *scheduler) openLane(m *largeSend) bool {
	similar := func(active *largeSend) bool { return active.size/shortRatio < m.size }
	if s.overload.active() && slices.ContainsFunc(s.lanes.active, similar) {
		return false
	}
	return s.lanes.open(m)
}

// requeue puts a transfer that is in no list at the end of the rotation, unless it is complete.
func (s *scheduler) requeue(t *transfer) {
	switch {
	case t.empty():
		s.forget(t)
	case t.copies != nil, !s.framed, t.large.lane != 0:
		s.bulk.push(t)
	case (s.needLane.peek() == nil || t.large.short) && s.openLane(t.large):
		s.bulk.push(t)
	default:
		s.needLane.push(t)
	}
}

// track makes a transfer available under its call.
func (s *scheduler) track(t *transfer, call Call) {
	if s.calls == nil {
		s.calls = make(map[Call]*transfer)
	}
	t.call = call
	s.calls[call] = t
}

// forget undoes track.
func (s *scheduler) forget(t *transfer) {
	if t.call == (Call{}) {
		return
	}
	if s.calls[t.call] == t { // a peer may reuse an ID too early
		delete(s.calls, t.call)
	}
	if t.expiry != nil {
		t.expiry.Stop()
	}
	t.call = Call{}
}

// withdraw drops the messages of a transfer.
func (s *scheduler) withdraw(t *transfer) {
	s.overload.noteLoss(t)
	t.unlist()
	for len(t.records()) > 0 {
		_, data := t.cutCopy()
		s.copies -= queueCost(len(data) + overhead)
		s.backlog.add(-len(data))
	}
	t.trim()
	s.withdrawLarge(t)
	s.forget(t)
	t.withdrawn = true
	t.wakeSender()
}

// withdrawLarge drops the large message of a transfer, if it has one.
func (s *scheduler) withdrawLarge(t *transfer) {
	if t.large == nil {
		return
	}
	if t.large.started() && s.framed {
		t.large.writeAbort(&s.out)
	}
	if t.copies == nil {
		t.unlist()
		s.forget(t)
	}
	s.endLarge(t)
}

// drop drops all messages that the flusher has not taken.
func (s *scheduler) drop() {
	for _, pop := range []func() *transfer{s.needLane.pop, s.control.pop, s.prompt.pop, s.bulk.pop} {
		for t := pop(); t != nil; t = pop() {
			s.withdraw(t)
		}
	}
	if t := s.fragmenting; t != nil {
		s.fragmenting = nil
		s.endLarge(t)
	}
	out := s.out.take()
	s.release(&out)
}
