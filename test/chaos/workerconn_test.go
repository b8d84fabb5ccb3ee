package chaos_test

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/mpreg/mpreg"
)

// object is a JSON message from a worker, or a part of one.
type object = map[string]any

// nodeMessage has the fields of all JSON messages from a node to a worker.
type nodeMessage struct {
	Role, U, Command, Traceparent string
	Shard                         string
	Args                          []mpreg.Value
	Kwargs                        keywords[[]mpreg.Value, string]
	Headers                       map[string]string
	Stream                        bool
	Window, N                     int
	R                             mpreg.Value
	Error                         *jsonError
}

// workerConn is one connection of a worker.
type workerConn struct {
	*worker
	closed <-chan struct{}
	out    chan object // not a mutex: waiting for one would stop a bubble's clock while a node is frozen
	calls  sync.Map    // *workerCall by u
}

// workerCall is a call that a worker runs. Its nested request has the same u.
type workerCall struct {
	cancel   context.CancelFunc
	credit   chan struct{}    // one for each item that it may send
	response chan nodeMessage // to its nested request
}

// serve connects, offers the functions and runs their calls, until the connection is lost or ctx is done.
func (w *worker) serve(ctx context.Context, offering *atomic.Bool) {
	socket, _, err := w.dialer.DialContext(ctx, w.url, nil)
	if err != nil {
		return
	}
	ctx, disconnect := context.WithCancel(ctx)
	defer disconnect()
	context.AfterFunc(ctx, func() { socket.Close() })
	c := &workerConn{worker: w, closed: ctx.Done(), out: make(chan object)}
	w.running.Go(func() {
		for {
			select {
			case m := <-c.out:
				_ = socket.WriteJSON(m) // the reader notices a lost connection, after the calls that arrived
			case <-c.closed:
				return
			}
		}
	})
	c.send(object{"role": "server", "u": "hello", "server": object{"what": "HELLO", "offers": w.offers()}})
	for {
		var m nodeMessage
		if socket.ReadJSON(&m) != nil || m.Role == "server-response" && m.Error != nil {
			return
		}
		if m.Role == "server-response" {
			offering.Store(true)
		}
		c.receive(ctx, m)
	}
}

func (w *worker) offers() (offers []object) {
	for _, f := range w.functions {
		offer := object{"fun": f.name, "locs": f.offers[w.node], "idempotent": f.idempotentAt(nodeName(w.node))}
		if f.limited {
			offer["max_concurrent"] = 2
		}
		offers = append(offers, offer)
	}
	return offers
}

func (c *workerConn) send(m object) {
	select {
	case c.out <- m:
	case <-c.closed:
	}
}

// receive handles a message without blocking. The worker ignores timeout_ms, so a call stops only if
// the node cancels it.
func (c *workerConn) receive(ctx context.Context, m nodeMessage) {
	found, _ := c.calls.Load(m.U)
	switch call, _ := found.(*workerCall); {
	case m.Role == "internal-rpc":
		ctx, cancel := context.WithCancel(ctx)
		call = &workerCall{cancel, make(chan struct{}, m.Window), make(chan nodeMessage, 1)}
		call.grant(m.Window)
		c.calls.Store(m.U, call)
		c.running.Go(func() {
			defer c.calls.Delete(m.U)
			defer cancel()
			c.respond(ctx, call, m)
		})
	case call == nil:
	case m.Role == "cancel":
		call.cancel()
	case m.Role == "ack":
		call.grant(m.N)
	case m.Role == "rpc-response":
		call.response <- m
	}
}

func (call *workerCall) grant(items int) {
	for range items {
		call.credit <- struct{}{}
	}
}

// respond runs a call and responds, even if it was canceled: the node must ignore that.
func (c *workerConn) respond(ctx context.Context, call *workerCall, m nodeMessage) {
	c.count("worker calls")
	field, value, err := c.run(ctx, call, m)
	if err != nil {
		failure := jsonError{Code: mpreg.Canceled, Message: err.Error()}
		if e, ok := errors.AsType[*mpreg.Error](err); ok {
			failure.Code, failure.Details = e.Code, e.Details
		} else if e, ok := errors.AsType[*ownError](err); ok {
			failure.Code, failure.Details = ownCode, object{"data": e, "wraps": []object{{"code": eofCode}}}
		}
		field, value = "error", failure
	}
	c.send(object{"role": "internal-answer", "u": m.U, field: value})
}

// run runs a call, and returns the field of the response that holds its outcome.
func (c *workerConn) run(ctx context.Context, call *workerCall, m nodeMessage) (field string, value any, err error) {
	f := c.functions[slices.IndexFunc(c.functions, func(f *function) bool { return f.name == m.Command })]
	var w work
	inputs, err := decodeInputs(slices.Concat(m.Args[1:], m.Kwargs.In), m.Args[0].Decode(&w))
	if err != nil {
		return "", nil, err
	}
	defer c.ledger.begin(w.Key, nodeName(c.node))()
	if err := w.checkCaller(m.Headers, m.Traceparent); err != nil {
		return "", nil, err
	}
	if err := f.hang.wait(ctx, nodeName(c.node), w); err != nil {
		return "", nil, err
	}
	if !f.streams {
		value, err = f.execute(ctx, w.onShard(m.Shard), inputs, func(name string, inner work) (result, error) { return c.nested(ctx, call, m.U, name, inner) })
		return "answer", value, err
	}
	if !m.Stream {
		items := []result{}
		err = f.stream(ctx, w, func(item result, _ error) bool { items = append(items, item); return true })
		return "answer", items, err
	}
	sent := 0
	err = f.stream(ctx, w, func(item result, _ error) bool {
		select {
		case <-call.credit:
			c.send(object{"role": "internal-answer", "u": m.U, "item": item})
			sent++
			return true
		case <-ctx.Done():
			return false
		}
	})
	return "items", sent, errors.Join(err, ctx.Err())
}

// nested calls a function on behalf of the caller of u. It neither sets a timeout nor cancels, because
// the node must end the request together with the call.
func (c *workerConn) nested(ctx context.Context, call *workerCall, u, name string, w work) (r result, err error) {
	c.count("nested calls of workers")
	c.send(object{"role": "rpc", "u": u, "on_behalf_of": u, "refs": "strict", "cmds": []object{{"name": "inner", "fun": name, "args": []work{w}}}})
	var m nodeMessage
	select {
	case m = <-call.response:
	case <-c.closed:
		return r, context.Canceled
	}
	if m.Error == nil {
		inner, _ := m.R.Get("inner")
		err = inner.Decode(&r)
		return r, err
	}
	if ctx.Err() != nil || m.Error.Code == mpreg.Canceled || m.Error.Code == mpreg.DeadlineExceeded {
		c.count("nested calls that lost their caller")
	}
	return r, &mpreg.Error{Code: m.Error.Code, Message: m.Error.Message, Details: object{"cause": m.Error}}
}
