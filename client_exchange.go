package mpreg

import (
	"sync"

	"github.com/mpreg/mpreg/internal/bulk"
	"github.com/mpreg/mpreg/internal/clientconn"
	"github.com/mpreg/mpreg/internal/gofunc"
	"github.com/mpreg/mpreg/internal/poison"
	"github.com/mpreg/mpreg/internal/wire"
)

// exchange holds a request and the buffers for it and its response. Exchanges are pooled,
// so only the calling goroutine may refer to one.
type exchange struct {
	invocation invocation   // of a call that no interceptor sees
	single     wire.Request // storage for a single-command request
	command    [1]wire.Command
	graph      *graphBuffer // from graphBuffers; nil for a single command
	relayed    []byte       // see [wire.Response.Memory]
	clientconn.RoundTrip
}

// maxPooledArgs is the capacity in bytes above which an argument buffer is not reused.
const maxPooledArgs = 16 << 10

// localExchanges is the pool of all clients without a connection. Their exchanges have no Buffer, and so no channel.
var localExchanges = sync.Pool{New: func() any { return new(exchange) }}

// acquire returns an empty exchange, which the caller must release.
func (core *clientCore) acquire() *exchange {
	x, _ := core.exchanges.Get().(*exchange)
	return x
}

// release returns x, which may be nil, to the pool.
func (core *clientCore) release(x *exchange) {
	if x == nil {
		return
	}
	encoded, buffer := x.invocation.encoded, x.Buffer
	if buffer == nil && x.relayed == nil { // a function in this process may keep its arguments
		encoded = nil
	} else if cap(encoded) > maxPooledArgs {
		bulk.Put(encoded)
		encoded = nil
	}
	poison.Bytes(encoded)
	if buffer != nil {
		buffer.Reset()
	}
	if x.graph != nil {
		*x.graph = graphBuffer{}
		graphBuffers.Put(x.graph)
	}
	*x = exchange{}
	x.Buffer, x.invocation.encoded = buffer, encoded[:0]
	core.exchanges.Put(x)
}

var graphBuffers = sync.Pool{New: func() any { return new(graphBuffer) }}

// graphBuffer returns the memory in which to encode a graph for x.
func (x *exchange) graphBuffer() *graphBuffer {
	if x.Buffer == nil { // a graph in this process may outlive the call, and its functions may keep their arguments
		return new(graphBuffer)
	}
	x.graph, _ = graphBuffers.Get().(*graphBuffer)
	return x.graph
}

// ownsResponse reports whether nothing else refers to the response. x is nil if an interceptor may have retained
// the result.
func (x *exchange) ownsResponse() bool { return x != nil && (x.Buffer != nil || x.relayed != nil) }

// reuseResponse recycles the memory of a response that x owns.
func (x *exchange) reuseResponse() {
	if x.Buffer != nil {
		x.Buffer.ReuseResponse()
		return
	}
	bulk.Put(x.relayed)
}

// takeBytes stores a byte string in out without copying it, and reports whether it could.
func (x *exchange) takeBytes(v Value, out any) bool {
	into, ok := out.(*[]byte)
	if !ok || !x.ownsResponse() {
		return false
	}
	*into, ok = gofunc.ByteString(v)
	return ok
}

// setSingle builds the single-command request for inv.
func (x *exchange) setSingle(inv *Invocation) {
	cmd := &x.command[0]
	cmd.Name, cmd.Function, cmd.Locs = inv.Command, inv.Function, inv.Locs
	cmd.Args, cmd.Kwargs, cmd.Options = inv.Args, inv.Kwargs, inv.view.call.command
	cmd.Method = inv.view.calleeOf(inv.Function, nil).description // an interceptor may have chosen another function
	x.single.Commands = x.command[:]
	x.Request = &x.single
}
