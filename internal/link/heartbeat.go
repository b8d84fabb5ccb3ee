package link

import (
	"sync/atomic"
	"time"

	"github.com/mpreg/mpreg/internal/wire"
)

const (
	// heartbeatInterval is how long a link receives without sending before it sends a heartbeat. Clients and
	// nodes consider a peer silent after about 3 s.
	heartbeatInterval = 500 * time.Millisecond

	// transferGap is the pause in the input after which a new transfer begins. A lone message needs no heartbeat.
	transferGap = 2 * time.Second
)

// heartbeat decides when a link that only receives shows that it is alive, with an unsolicited pong (RFC 6455,
// section 5.5.3).
//
// On a slow network, the sender's ping waits behind its own bytes, in its kernel or in a proxy, possibly for
// minutes. Nor do its completed writes prove anything, since the kernel of a frozen process accepts them too.
// Only the receiver can tell that the transfer is making progress.
type heartbeat struct {
	sent atomic.Bool // the link has written since the last input

	// Owned by the read goroutine. Times are durations since the link was created.
	lastInput   time.Duration // arrival of the latest input that due has observed
	silentSince time.Duration // arrival of the first input after the last write or pause
}

// due reports whether to send a heartbeat, given when input last arrived.
func (h *heartbeat) due(input time.Duration) bool {
	if input == h.lastInput {
		return false
	}
	hasWritten := h.sent.Swap(false)
	newTransfer := h.lastInput == 0 || input-h.lastInput >= transferGap
	if hasWritten || newTransfer {
		h.silentSince = input
	}
	h.lastInput = input
	return input-h.silentSince >= heartbeatInterval
}

// queueHeartbeat queues a pong, or a progress message if the peer has asked for those. A browser asks because it can
// observe only whole messages; see [wire.ProgressSubprotocol].
func (w *writer) queueHeartbeat() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.closing != nil {
		return
	}
	if w.queue.progress {
		w.queueProgress()
		return
	}
	// A pending pong serves as the heartbeat, and must keep the payload of the ping to which it responds.
	if !w.queue.wantPong {
		w.queuePongLocked(nil)
	}
}

// startProgress sends a first progress message to a peer that has asked for them, to confirm that this end supports
// them. It must not be called before Serve, because a write calls back into the link's owner.
func (w *writer) startProgress() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.queue.progress {
		w.queueProgress()
	}
}

// queueProgress queues a heartbeat as a message, unless another message is on its way; mu is held.
func (w *writer) queueProgress() {
	if !w.isOpen() || w.queue.blocked || !w.queue.scheduler.empty() {
		return
	}
	message := wire.AppendProgress(nil, 0)
	w.queue.addDirect(Text, len(message), [][]byte{message})
	w.scheduleFlush()
}
