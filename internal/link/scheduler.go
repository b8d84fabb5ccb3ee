package link

import (
	"slices"

	"github.com/mpreg/mpreg/internal/wire"
)

const (
	// promptBytes is the size of the largest message that makes its transfer prompt, so that it goes ahead of bulk
	// transfers. It is also the size of a control or prompt turn, and thus limits how much a stream that was idle may
	// send ahead of bulk transfers.
	promptBytes = 4 << 10

	// promptBacklog is how many bytes the prompt list may hold for a message of promptBytes to join it. The allowance
	// is inversely proportional to the message's size: 64 KiB for a message of 4 KiB, and 256 KiB for one of 1 KiB. A
	// flood of medium messages thus overflows into the bulk class, and does not block smaller messages.
	promptBacklog = 64 << 10

	// shortRatio defines a short message: a large message that is this many times smaller than the average large
	// message in the queue. A short message may start without waiting for the others to end. A message of a similar
	// size would gain little from an early start.
	shortRatio = 4

	// maxDirectBytes is the size up to which the output accepts messages directly, without scheduling.
	maxDirectBytes = 2 * flushBytes
)

// scheduler decides the order in which the messages of a link are written. It is guarded by the link's mutex.
//
// While the socket keeps up, there is nothing to decide, and a small message goes directly to the output, the data of
// the next write. Otherwise the message waits in a transfer, the queue of its call or stream, where it can still be
// withdrawn. A turn moves some bytes of one transfer to the output. Each write serves three classes in this order, and
// gives each class at least one turn:
//
//  1. Control transfers, which manage calls or the connection.
//  2. Prompt transfers, which have just begun to wait, with a message of at most promptBytes.
//  3. Bulk transfers, among which callers take turns. Any transfer that has data left after a turn becomes bulk.
//
// So a prompt message waits only for the writes in progress and for other control and prompt messages, however many
// bulk transfers there are, and no transfer starves. This is how fq_codel treats sparse flows (RFC 8290).
//
// A message above LargeMessage is written in pieces. On a framed link it first needs a lane (see [lanes]), and then
// sends one chunk per turn. On an unframed link its pieces are websocket fragments, which no other message may
// interrupt.
type scheduler struct {
	framed   bool
	progress bool   // the peer has asked for progress messages
	out      output // the next write
	blocked  bool   // the flusher is waiting for the socket

	control transferList
	prompt  transferList
	bulk    rotation
	// needLane holds the transfers whose large frame waits for a lane. They move to bulk when they get one.
	needLane rotation
	lanes    lanes
	// fragmenting holds the large message that an unframed link has begun to write, or is nil.
	fragmenting *transfer

	overload overload

	// calls indexes the transfers that can be withdrawn by their call.
	calls map[Call]*transfer

	smallCost  queueCost // cost of the small messages that have not been written to the socket
	largeCost  queueCost // cost of the large messages that have not been moved to the output in full
	largeCount int       // number of messages in largeCost
	backlog    backlog   // reports the bytes of the small messages to the Meter
}

// backlogged reports whether any transfer waits for its turn.
func (s *scheduler) backlogged() bool {
	return s.control.first != nil || s.prompt.first != nil || s.bulk.peek() != nil || s.fragmenting != nil
}

func (s *scheduler) empty() bool { return s.out.len() == 0 && !s.backlogged() }

// keepsUp reports whether a message of size bytes may go directly to the output.
func (s *scheduler) keepsUp(size int) bool {
	return size <= LargeMessage && !s.blocked && !s.backlogged() && s.out.len()+size <= maxDirectBytes
}

// addDirect adds a message to the output.
func (s *scheduler) addDirect(kind Kind, size int, parts [][]byte) {
	s.charge(size)
	s.write(kind, size, parts)
}

// add adds a message to a transfer, and chooses the class of a transfer that is not waiting yet. A large message is not
// copied, and nothing more may be added to t until it has left. control is SendOptions.Control.
func (s *scheduler) add(t *transfer, kind Kind, size int, parts [][]byte, control bool) {
	if size > LargeMessage {
		t.large = &largeSend{kind: kind, size: size, left: size, rest: slices.Clone(parts), short: s.isShort(size)}
		s.largeCost += queueCost(size + overhead)
		s.largeCount++
	} else {
		s.charge(size)
		t.addCopy(kind, size, parts)
	}
	if t.list != nil {
		return // a waiting transfer keeps its class and position
	}
	needsLane := s.framed && size > LargeMessage
	switch {
	case control && !needsLane:
		s.control.push(t)
	case size <= promptBytes && s.prompt.bytes <= promptBacklog*promptBytes/max(size, 1):
		s.prompt.push(t)
	default:
		s.requeue(t)
	}
}

// isShort reports whether a large message of size bytes is much smaller than those in the queue.
func (s *scheduler) isShort(size int) bool {
	return s.largeCount > 0 && size <= int(s.largeCost)/s.largeCount/shortRatio
}

// isNewCaller reports whether a caller has no bulk transfer, while others have.
func (s *scheduler) isNewCaller(caller uint32) bool {
	return s.bulk.peek() != nil && !s.bulk.has(caller) && !s.needLane.has(caller)
}

// charge accounts for a small message.
func (s *scheduler) charge(size int) {
	s.smallCost += queueCost(size + overhead)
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

// serve gives turns of about turnBytes to the transfers that pop returns, until the output holds targetBytes. The first
// transfer gets its turn even if the output is already that full, so that no class starves.
func (s *scheduler) serve(pop func() *transfer, turnBytes, targetBytes int) {
	for s.fragmenting == nil {
		t := pop()
		if t == nil {
			return
		}
		s.turn(t, turnBytes)
		if s.out.len() >= targetBytes {
			return
		}
	}
}

// release accounts for an output that was written or dropped.
func (s *scheduler) release(out *output) {
	s.smallCost -= queueCost(out.cost)
	s.backlog.add(-out.copied)
	out.release()
	if len(s.calls) == 0 {
		s.calls = nil // a map never shrinks, and an empty queue should hold no memory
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
		// A websocket message cannot be aborted, so the message moves to a transfer that Withdraw cannot find.
		s.fragmenting = &transfer{large: t.large, changed: t.changed}
		t.large = nil
		s.writeFragment()
	}
	s.requeue(t)
}

// writeCopies moves small messages of t to the output: the first whatever its size, and more while they fit within
// limit.
func (s *scheduler) writeCopies(t *transfer, limit int) {
	for written := 0; len(t.records()) > 0; {
		if _, next, _ := cutRecord(t.records()); written > 0 && written+len(next) > limit {
			break
		}
		kind, data := t.cutCopy()
		t.updateTimeout(data)
		s.write(kind, len(data), [][]byte{data})
		written += len(data) + 1 // an empty message counts too
	}
	t.trim()
	t.wakeSender()
}

// beginLarge updates the timeout in the large message of t, if its first piece is about to be written.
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

// endLarge removes the large message of t and frees its lane. It then gives lanes to waiting transfers in their order,
// until one cannot get a lane.
func (s *scheduler) endLarge(t *transfer) {
	s.largeCost -= queueCost(t.large.size + overhead)
	s.largeCount--
	s.lanes.close(t.large)
	t.large = nil
	t.wakeSender()
	for {
		s.overload.deferLate(&s.needLane)
		next := s.needLane.peek()
		if next == nil {
			return
		}
		if opened := s.openLane(next.large); !opened {
			return
		}
		s.bulk.push(s.needLane.pop())
	}
}

// openLane tries to give m a lane, and reports whether it did. On an overloaded link, m is interleaved only with frames
// that are at least shortRatio times as large: interleaving frames of a similar size would make all of them late.
func (s *scheduler) openLane(m *largeSend) bool {
	notMuchLarger := func(active *largeSend) bool { return active.size/shortRatio < m.size }
	if s.overload.active() && slices.ContainsFunc(s.lanes.active, notMuchLarger) {
		return false
	}
	return s.lanes.open(m)
}

// requeue puts t, which must be in no list, at the end of the bulk rotation, or into needLane if its next message
// cannot get the lane that it needs. An empty transfer is complete, and is forgotten.
func (s *scheduler) requeue(t *transfer) {
	if t.empty() {
		s.forget(t)
		return
	}
	needsLane := s.framed && t.copies == nil && t.large.lane == 0
	if !needsLane {
		s.bulk.push(t)
		return
	}
	// Only a short frame may overtake the frames that already wait for a lane.
	if s.needLane.peek() == nil || t.large.short {
		if opened := s.openLane(t.large); opened {
			s.bulk.push(t)
			return
		}
	}
	s.needLane.push(t)
}

// track indexes t by its call, so that [Link.Withdraw] can find it.
func (s *scheduler) track(t *transfer, call Call) {
	if s.calls == nil {
		s.calls = make(map[Call]*transfer)
	}
	t.call = call
	s.calls[call] = t
}

// forget removes t from the index of calls, and stops its expiry timer.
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
		s.smallCost -= queueCost(len(data) + overhead)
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
	// needLane is emptied first, because withdrawing a frame with a lane would pass the lane to a waiting frame.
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
