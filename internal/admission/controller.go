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
	results  resultBudget

	pending  sync.WaitGroup // unanswered requests and held results: what a drain waits for
	running  atomic.Int64   // requests that hold a slot
	bytes    atomic.Int64   // of their messages, inputs and results, and of buffered
	buffered atomic.Int64   // bytes of uploads and write queues
	streams  Quota          // shared by the streams that have no client; see WindowBudget

	mu   sync.Mutex
	held int // results held for other nodes
}

// New returns the admission controller of a node.
func New(node *nodestate.State) *Controller {
	return &Controller{node: node, listings: NewSemaphore(max(runtime.GOMAXPROCS(0)/2, 1), maxListings)}
}

// RequestKind selects the admission rules for a request.
type RequestKind uint8

const (
	// External is a request from a client, another node or the application.
	External RequestKind = iota

	// Nested is a request made by a function that runs on this node. Rejecting it would fail work
	// in progress, so it is admitted during a drain and may use extra slots; see nestedFactor.
	Nested

	// Dependent is a request that a running function makes through the application's client. It is Nested during a
	// drain, which must let that function finish, and External otherwise.
	Dependent

	// Fetch is a request for a result held on this node. Admitted calls wait for that result, so
	// sharing their limit could deadlock. Fetches may use another MaxInFlight slots.
	Fetch
)

// nestedFactor times MaxInFlight is the number of extra slots for nested requests.
const nestedFactor = 3

// Admit reserves a slot for a request of size bytes, unless the node is full, draining or not yet
// serving. quota is the sender's, or nil. On success the caller must call [Ticket.Finish].
func (c *Controller) Admit(kind RequestKind, quota *Quota, size int) (Ticket, *rpcerr.Error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	running, config := c.running.Load(), &c.node.Config
	if kind == Dependent && c.node.Draining() {
		kind = Nested
	}
	switch {
	case !c.node.Reached(nodestate.Serving):
		return Ticket{}, rpcerr.ErrNotServing
	case c.node.Draining() && (kind == External || running == 0 && c.held == 0 || c.node.Context().Err() != nil):
		return Ticket{}, rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedNo,
			"node is draining; retry on another node")
	case kind == Fetch && running < 2*int64(config.MaxInFlight):
	case kind == Nested && running < (1+nestedFactor)*int64(config.MaxInFlight):
	case kind == Nested:
		return Ticket{}, rpcerr.InFlightError("in_flight", (1+nestedFactor)*int64(config.MaxInFlight),
			"requests running on this node, including nested calls")
	case running >= int64(config.MaxInFlight):
		return Ticket{}, rpcerr.InFlightError("in_flight", int64(config.MaxInFlight), "requests running on this node")
	case !c.idle(0):
		if e := c.checkCapacity(quota, 0, int64(size)); e != nil {
			return Ticket{}, e
		}
	}
	c.running.Add(1)
	c.AddBytes(quota, int64(size))
	c.pending.Add(1)
	return Ticket{controller: c, quota: quota, size: size, active: true}, nil
}

// Go runs an admitted request on a pooled goroutine. It never blocks.
func (c *Controller) Go(t Task) { c.pool.submit(t) }

// Running returns the number of requests that hold a slot.
func (c *Controller) Running() int64 { return c.running.Load() }

// HoldResult registers a result held for other nodes, which delays shutdown until ReleaseResult.
// Only a running request may call it, so that the pending count never rises from zero during Wait.
func (c *Controller) HoldResult() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.held++
	c.pending.Add(1)
}

// ReleaseResult undoes one HoldResult.
func (c *Controller) ReleaseResult() {
	c.mu.Lock()
	c.held--
	c.mu.Unlock()
	c.pending.Done()
}

// HeldResults returns the number of results held for other nodes.
func (c *Controller) HeldResults() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.held
}

// Drain enters the phase Draining, in which only requests that belong to running work are admitted.
// When it returns, [Controller.Wait] covers all requests admitted earlier.
func (c *Controller) Drain() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.node.Enter(nodestate.Draining)
}

// Wait blocks until all requests are answered and all held results are released, and reports
// whether that happened before ctx was done. If not, a goroutine remains until it does: functions
// that ignore their context cannot be stopped.
func (c *Controller) Wait(ctx context.Context) bool {
	done := make(chan struct{})
	go func() {
		c.pending.Wait()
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
func (c *Controller) Close(wait bool) {
	c.pool.close()
	if wait {
		c.pool.running.Wait()
	}
}

// Ticket is an admitted request's slot. It is not safe for concurrent use.
type Ticket struct {
	controller *Controller
	quota      *Quota
	size       int
	active     bool
}

// Active reports whether the ticket still holds its slot.
func (t *Ticket) Active() bool { return t.active }

// ReleaseSlot frees the slot and its bytes; further calls do nothing. Call it once the request has
// stopped running and the link's queue has space for the response, but before the response can
// reach the caller, who may send the next request immediately.
func (t *Ticket) ReleaseSlot() {
	if t.active {
		t.active = false
		t.controller.release(t.quota, t.size)
	}
}

// release frees a slot and its bytes.
func (c *Controller) release(quota *Quota, size int) {
	c.mu.Lock()
	c.AddBytes(quota, -int64(size))
	c.running.Add(-1)
	c.mu.Unlock()
}

// Finish releases the slot and marks the request as answered. Call it exactly once.
func (t *Ticket) Finish() {
	t.ReleaseSlot()
	t.controller.pending.Done()
}
