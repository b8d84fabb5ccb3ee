package link

// LargeMessage is the size in bytes above which a message is queued by reference, because
// copying it would cost more than waiting for the write.
const LargeMessage = 64 << 10

// overhead is added to the cost of each queued message, so that the queue limit also stops a flood of empty messages.
const overhead = 64

// queue holds pending writes: messages, and at most one control frame of each kind. It holds no memory while it is empty.
type queue struct {
	scheduler

	ping       bool
	wantPong   bool
	pong       []byte // payload of the latest ping; RFC 6455, section 5.5.3, allows ignoring older ones
	closeFrame []byte // written after all messages
}

// queueCost is the cost of queued messages.
type queueCost int

// costLike returns the cost of the queued messages that share a limit with one of size bytes. Large messages have their
// own, so that they do not keep small ones out.
func (q *queue) costLike(size int) queueCost {
	if size > LargeMessage {
		return q.large
	}
	return q.copies
}

// admits reports whether a message of size bytes fits within limit. An empty queue admits any message; otherwise one
// above the limit could never be sent.
func (q *queue) admits(size, limit int) bool {
	cost := q.costLike(size)
	return cost == 0 || int(cost)+size+overhead <= limit
}

func (q *queue) empty() bool { return q.scheduler.empty() && !q.hasControl() }

// hasControl reports whether a control frame waits.
func (q *queue) hasControl() bool { return q.ping || q.wantPong || q.closeFrame != nil }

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
