package rpc

import (
	"slices"
	"strings"
	"sync"

	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// Report tells a node of a failure that only its client has seen, unless the queue is full.
func (p *Peer) Report(call *wire.Failed) {
	const maxMessage = 512 // a node keeps no more
	short := *call
	short.Message = strings.ToValidUTF8(rpcerr.Shorten(call.Message, maxMessage), "")
	p.TrySend(func(f *wire.Frame) { f.Failed(&short) })
}

// reportIfLate reports a result whose call has timed out. The node counts it as a success: it responds with an error
// to the timeouts that it sees.
func (p *Peer) reportIfLate(response wire.FrameHeader) {
	if call := p.timeouts.take(response.ID); call != nil && response.Kind == wire.KindResult {
		p.Report(call)
	}
}

// maxTimeouts bounds a timeoutTable. A full one is emptied, because some responses never arrive.
const maxTimeouts = 1024

// timeoutTable holds a client's calls from their timeout until their response. The zero value is ready, and safe for
// concurrent use.
type timeoutTable struct {
	mu    sync.Mutex
	calls map[uint64]*wire.Failed
}

// add records a request under its last command.
func (t *timeoutTable) add(id uint64, r *wire.Request) {
	if len(r.Commands) == 0 {
		return
	}
	cmd := &r.Commands[len(r.Commands)-1]
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.calls == nil || len(t.calls) >= maxTimeouts {
		t.calls = make(map[uint64]*wire.Failed)
	}
	t.calls[id] = &wire.Failed{
		Function: cmd.Function, Locs: slices.Clone(cmd.Locs), Code: rpcerr.DeadlineExceeded, Executed: true,
		Message: "the result arrived after the timeout; check the network and any proxy between the caller and its node",
	}
}

// take removes and returns a call, or nil.
func (t *timeoutTable) take(id uint64) *wire.Failed {
	t.mu.Lock()
	defer t.mu.Unlock()
	call := t.calls[id]
	delete(t.calls, id)
	return call
}
