package admission

import (
	"context"
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/mpreg/mpreg/internal/nodestate"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

// Controller admits requests while the node has capacity, accounts for the memory that they hold,
// and runs them on pooled goroutines. It is safe for concurrent use.
type Controller struct {
	node     *nodestate.State
	pool     pool
	listings *Semaphore

	pending sync.WaitGroup // unanswered requests and held results: what a drain waits for
	running atomic.Int64   // requests that hold a slot
	bytes   atomic.Int64   // of their messages, inputs and results

	mu   sync.Mutex
	held int // results held for other nodes
}

// New returns the admission controller of a node.
func New(node *nodestate.State) *Controller {
	return &Controller{node: node, listings: NewSemaphore(max(runtime.GOMAXPROCS(0)/2, 1), maxListings)}
}

// Running returns the number of requests that hold a slot.
func (g *Controller) Running() int64 { return g.running.Load() }

// Go runs an admitted request on a pooled goroutine. It never blocks.
func (g *Controller) Go(t Task) { g.pool.do(t) }

// RequestKind says where a request comes from, and so when there is room for it.
type RequestKind uint8

const (
	// External is a request of a client, of another node, or of the application.
	External RequestKind = iota

	// Nested is a request that a function which runs here makes. It is part of work that was begun,
	// and that would fail half done without it. So it is admitted while the node drains, and also
	// while the node is full: the requests of functions have places of their own, nestedPlaces times
	// as many.
	Nested

	// Fetch is a request for a result that is held here. It is part of work that was
	// admitted before: calls that hold places here and elsewhere wait for the result, and
	// if both shared one limit, both could block forever. So these requests have places of
	// their own, as many again.
	Fetch
)

// nestedPlaces bounds the requests that functions make while the node is full: functions that call
// each other without end must not fill the memory.
const nestedPlaces = 3

// Admit gives a request a place, unless the node is full or about to stop. The caller must
// end every admission. of is the share of the client that sent the request, or nil.
func (g *Controller) Admit(from RequestKind, of *Quota, size int) (Ticket, *rpcerr.Error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	running, config := g.running.Load(), &g.node.Config
	switch {
	case !g.node.Reached(nodestate.Serving):
		return Ticket{}, rpcerr.ErrNotServing
	case g.node.Draining() && (from == External || running == 0 && g.held == 0 || g.node.Context().Err() != nil):
		return Ticket{}, rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedNo, "the node is draining: send the request to another, or again later")
	case from == Fetch && running < 2*int64(config.MaxInFlight):
	case from == Nested && running < (1+nestedPlaces)*int64(config.MaxInFlight):
	case running >= int64(config.MaxInFlight):
		return Ticket{}, rpcerr.InFlightError("in_flight", int64(config.MaxInFlight), "requests are running on this node")
	case running > 0:
		if e := g.full(of, int64(size)); e != nil {
			return Ticket{}, e
		}
	}
	g.running.Add(1)
	g.AddBytes(of, int64(size))
	g.pending.Add(1)
	return Ticket{gate: g, share: of, size: size, counted: true}, nil
}

// full returns an error if there is no room for size more bytes. A client may hold as many bytes as
// are left for others, so one of n busy clients gets 1/(n+1) of all. A request that runs alone
// always has room.
func (g *Controller) full(of *Quota, size int64) *rpcerr.Error {
	most, held := g.node.Config.MaxInFlightBytes, g.bytes.Load()
	switch {
	case held+size > most:
		return rpcerr.InFlightError("in_flight_bytes", most, "bytes of requests are held by this node")
	case of != nil && of.bytes.Load()+size > most-held:
		return rpcerr.LimitError("in_flight_bytes", most, rpcerr.ExecutedNo, "requests of this connection hold %d bytes already, and the rest of the %d bytes is for others: try again later", of.bytes.Load(), most)
	}
	return nil
}

// AddBytes counts bytes that a request holds. It never fails, because the bytes are there: a client
// that holds too much can begin nothing more.
func (g *Controller) AddBytes(of *Quota, size int64) {
	g.bytes.Add(size)
	if of != nil {
		of.bytes.Add(size)
	}
}

// CheckMemory returns an error if the requests of a client hold so much that no further call may begin
// for it. A request that runs alone may always go on.
func (g *Controller) CheckMemory(of *Quota) error {
	if g.running.Load() > 1 {
		if e := g.full(of, 0); e != nil {
			return e
		}
	}
	return nil
}

// Drain begins a drain: from now on only requests that belong to running work are admitted.
// When close returns, all requests that were admitted before have been counted.
func (g *Controller) Drain() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.node.Enter(nodestate.Draining)
}

// HoldResult counts a result that is held for other nodes: the node does not stop before release
// was called for it. Only a request that runs may call hold, so that the count of requests
// is not 0.
func (g *Controller) HoldResult() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.held++
	g.pending.Add(1)
}

// ReleaseResult takes back what hold has counted.
func (g *Controller) ReleaseResult() {
	g.mu.Lock()
	g.held--
	g.mu.Unlock()
	g.pending.Done()
}

// HeldResults returns how many results are held for other nodes.
func (g *Controller) HeldResults() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.held
}

// ReserveBytes counts size more bytes of inputs of commands that run here. It fails if the node has no
// room for them while other requests run.
func (g *Controller) ReserveBytes(size int64) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if most := g.node.Config.MaxInFlightBytes; g.running.Load() > 1 && g.bytes.Load()+size > most {
		return rpcerr.InFlightError("in_flight_bytes", most, "bytes of requests are held by this node")
	}
	g.bytes.Add(size)
	return nil
}

// Ticket is the place of a request among those that run at a node. It belongs to the
// goroutine that runs the request.
type Ticket struct {
	gate    *Controller
	share   *Quota
	size    int
	counted bool
}

// ReleaseSlot gives the place to other requests. It is called when nothing of the request runs
// any more and its answer has room in the link's queue. That is before the answer can reach
// the caller, which may have waited for it to send the next request.
func (a *Ticket) ReleaseSlot() {
	if a.counted {
		a.counted = false
		a.gate.mu.Lock()
		defer a.gate.mu.Unlock()
		a.gate.AddBytes(a.share, -int64(a.size))
		a.gate.running.Add(-1)
	}
}

// Finish is leave, and also tells a drain that the request was answered.
func (a *Ticket) Finish() {
	a.ReleaseSlot()
	a.gate.pending.Done()
}

// Wait blocks until all requests are answered and all held results are released, and reports
// whether that happened before ctx was done. If not, a goroutine remains until it does: functions
// that ignore their context cannot be stopped.
func (g *Controller) Wait(ctx context.Context) bool {
	done := make(chan struct{})
	go func() {
		g.pending.Wait()
		close(done)
	}()
	select {
	case <-done:
		return true
	case <-ctx.Done():
		return false
	}
}

// Close stops the pooled goroutines. If wait is set, it also waits for those that still run a task.
func (g *Controller) Close(wait bool) {
	g.pool.close()
	if wait {
		g.pool.running.Wait()
	}
}

// ReceiveBytes accounts for part of a request that is still arriving. It fails if there is no
// capacity while other requests run.
func (g *Controller) ReceiveBytes(of *Quota, size int64) *rpcerr.Error {
	if g.running.Load() > 0 {
		if e := g.full(of, size); e != nil {
			return e
		}
	}
	g.AddBytes(of, size)
	return nil
}

// Active reports whether the ticket still holds its slot.
func (a *Ticket) Active() bool { return a.counted }
