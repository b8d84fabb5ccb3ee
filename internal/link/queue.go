package link

// LargeMessage is the size in bytes above which a message is queued by reference, because
// copying it would cost more than waiting for the write.
const LargeMessage = 64 << 10

// overhead is added to the cost of each queued message, so that the queue limit also stops a flood of empty messages.
const overhead = 64

// queue holds pending writes: messages, and at most one control frame of each kind. It holds no memory while it is
// empty.
type queue struct {
	scheduler

	ping     bool // a ping waits to be written
	probe    bool // so does a ping without a timeout
	wantPong bool // a pong waits to be written
	// pong is the payload of the peer's latest ping. RFC 6455, section 5.5.3, allows ignoring older pings.
	pong []byte
	// closeFrame is the payload of the close frame, which is written after all messages. It is nil if none waits.
	closeFrame []byte
}

// queueCost is what queued messages count against Config.QueueBytes: their sizes in bytes, plus overhead for each.
type queueCost int

// costOfGroup returns the cost of the queued large messages if size is large, and otherwise that of the small messages.
// The two groups are limited separately, so that large messages do not keep small ones out.
func (q *queue) costOfGroup(size int) queueCost {
	if size > LargeMessage {
		return q.largeCost
	}
	return q.smallCost
}

// admits reports whether a message of size bytes fits within limit. An empty queue admits any message; otherwise one
// above the limit could never be sent.
func (q *queue) admits(size, limit int) bool {
	cost := q.costOfGroup(size)
	return cost == 0 || int(cost)+size+overhead <= limit
}

func (q *queue) empty() bool { return q.scheduler.empty() && !q.hasControl() }

// hasControl reports whether a control frame waits.
func (q *queue) hasControl() bool { return q.ping || q.probe || q.wantPong || q.closeFrame != nil }

// takeClose returns the close frame, or nil while messages wait.
func (q *queue) takeClose() []byte {
	if !q.scheduler.empty() {
		return nil
	}
	closeFrame := q.closeFrame
	q.closeFrame = nil
	return closeFrame
}

// takePong returns the payload of the pending pong, or nil if there is none.
func (q *queue) takePong() []byte {
	if !q.wantPong {
		return nil
	}
	q.wantPong = false
	return append([]byte{}, q.pong...)
}
