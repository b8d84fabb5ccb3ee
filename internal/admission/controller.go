package admission

import (
	"sync"
	"sync/atomic"

	"github.com/mpreg/mpreg/internal/nodestate"
	"github.com/mpreg/mpreg/internal/quota"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

// Controller admits requests as long as the node has room for them, counts the requests that run,
// and has a pool of goroutines for them. It has its own lock.
type Controller struct {
	Self     *nodestate.State
	Pool     pool
	Requests sync.WaitGroup // requests that were admitted and not yet answered, and results that are held
	Running  atomic.Int64   // requests that were admitted and have not given up their place
	Bytes    atomic.Int64   // the sizes of these requests' messages, and of the results fetched for them

	mu   sync.Mutex
	held int // results that are held for other nodes
}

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

	// ForResult is a request for a result that is held here. It is part of work that was
	// admitted before: calls that hold places here and elsewhere wait for the result, and
	// if both shared one limit, both could block forever. So these requests have places of
	// their own, as many again.
	ForResult
)

// nestedPlaces bounds the requests that functions make while the node is full: functions that call
// each other without end must not fill the memory.
const nestedPlaces = 3

// Admit gives a request a place, unless the node is full or about to stop. The caller must
// end every admission. of is the share of the client that sent the request, or nil.
func (g *Controller) Admit(from RequestKind, of *quota.Client, size int) (Ticket, *rpcerr.Error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	running, config := g.Running.Load(), &g.Self.Config
	switch {
	case !g.Self.Reached(nodestate.StateServing):
		return Ticket{}, rpcerr.ErrNotServing
	case g.Self.Draining() && (from == External || running == 0 && g.held == 0 || g.Self.Base.Err() != nil):
		return Ticket{}, rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedNo, "the node is draining: send the request to another, or again later")
	case from == ForResult && running < 2*int64(config.MaxInFlight):
	case from == Nested && running < (1+nestedPlaces)*int64(config.MaxInFlight):
	case running >= int64(config.MaxInFlight):
		return Ticket{}, rpcerr.InFlightError("in_flight", int64(config.MaxInFlight), "requests are running on this node")
	case running > 0:
		if e := g.Full(of, int64(size)); e != nil {
			return Ticket{}, e
		}
	}
	g.Running.Add(1)
	g.HoldBytes(of, int64(size))
	g.Requests.Add(1)
	return Ticket{gate: g, share: of, size: size, Counted: true}, nil
}

// Full returns an error if there is no room for size more bytes. A client may hold as many bytes as
// are left for others, so one of n busy clients gets 1/(n+1) of all. A request that runs alone
// always has room.
func (g *Controller) Full(of *quota.Client, size int64) *rpcerr.Error {
	most, held := g.Self.Config.MaxInFlightBytes, g.Bytes.Load()
	switch {
	case held+size > most:
		return rpcerr.InFlightError("in_flight_bytes", most, "bytes of requests are held by this node")
	case of != nil && of.Bytes.Load()+size > most-held:
		return rpcerr.LimitError("in_flight_bytes", most, rpcerr.ExecutedNo, "requests of this connection hold %d bytes already, and the rest of the %d bytes is for others: try again later", of.Bytes.Load(), most)
	}
	return nil
}

// HoldBytes counts bytes that a request holds. It never fails, because the bytes are there: a client
// that holds too much can begin nothing more.
func (g *Controller) HoldBytes(of *quota.Client, size int64) {
	g.Bytes.Add(size)
	if of != nil {
		of.Bytes.Add(size)
	}
}

// MayBegin returns an error if the requests of a client hold so much that no further call may begin
// for it. A request that runs alone may always go on.
func (g *Controller) MayBegin(of *quota.Client) error {
	if g.Running.Load() > 1 {
		if e := g.Full(of, 0); e != nil {
			return e
		}
	}
	return nil
}

// Close begins a drain: from now on only requests that belong to running work are admitted.
// When close returns, all requests that were admitted before have been counted.
func (g *Controller) Close() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.Self.Phase.Store(uint32(nodestate.StateDraining))
}

// Hold counts a result that is held for other nodes: the node does not stop before release
// was called for it. Only a request that runs may call hold, so that the count of requests
// is not 0.
func (g *Controller) Hold() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.held++
	g.Requests.Add(1)
}

// Release takes back what hold has counted.
func (g *Controller) Release() {
	g.mu.Lock()
	g.held--
	g.mu.Unlock()
	g.Requests.Done()
}

// HeldResults returns how many results are held for other nodes.
func (g *Controller) HeldResults() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.held
}

// Reserve counts size more bytes of inputs of commands that run here. It fails if the node has no
// room for them while other requests run.
func (g *Controller) Reserve(size int64) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if most := g.Self.Config.MaxInFlightBytes; g.Running.Load() > 1 && g.Bytes.Load()+size > most {
		return rpcerr.InFlightError("in_flight_bytes", most, "bytes of requests are held by this node")
	}
	g.Bytes.Add(size)
	return nil
}

// Ticket is the place of a request among those that run at a node. It belongs to the
// goroutine that runs the request.
type Ticket struct {
	gate    *Controller
	share   *quota.Client
	size    int
	Counted bool
}

// Leave gives the place to other requests. It is called when nothing of the request runs
// any more and its answer has room in the link's queue. That is before the answer can reach
// the caller, which may have waited for it to send the next request.
func (a *Ticket) Leave() {
	if a.Counted {
		a.Counted = false
		a.gate.mu.Lock()
		defer a.gate.mu.Unlock()
		a.gate.HoldBytes(a.share, -int64(a.size))
		a.gate.Running.Add(-1)
	}
}

// End is leave, and also tells a drain that the request was answered.
func (a *Ticket) End() {
	a.Leave()
	a.gate.Requests.Done()
}
