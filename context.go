package mpreg

import (
	"context"
	"maps"
	"slices"

	"github.com/mpreg/mpreg/internal/engine"
)

// Info describes a call to the function that runs for it; see [InfoFromContext].
type Info struct {
	Request  string            // the request's id, as its caller chose it; other callers may use the same id
	Command  string            // the command's name within its request
	Function string            // the name under which the function was called
	Locs     []string          // the locs that the caller asked for
	Node     string            // the name of the node that runs the function
	NodeID   string            // the id of that node
	Peer     string            // the address of the caller; empty for a call from within the node
	Identity Identity          // the caller, as the Authenticator found; zero if the node has none
	Headers  map[string]string // the headers that the caller sent; must not be modified
	Trace    string            // the W3C traceparent of the context; see ContextWithTrace
}

// InfoFromContext returns what a function may know about the call that it serves. ctx is
// the context that the function was given. Outside of a call the Info is zero.
func InfoFromContext(ctx context.Context) Info {
	s, ok := engine.InfoFromContext(ctx)
	if !ok {
		return Info{}
	}
	traceparent, _ := TraceFromContext(ctx)
	identity := *s.Origin.Identity
	identity.Claims = maps.Clone(identity.Claims) // later calls have the same
	return Info{
		Request:  s.Request,
		Command:  s.Command,
		Function: s.Function,
		Locs:     slices.Clone(s.Locs), // later calls have the same
		Node:     s.Node.Name(),
		NodeID:   s.Node.ID,
		Peer:     s.Origin.Peer,
		Identity: Identity(identity),
		Headers:  s.Headers,
		Trace:    traceparent,
	}
}

// FromContext returns, in a function that a node runs, the client of that node. Calls
// through this client run for the function's caller: they carry on the caller's identity,
// headers and trace, and also its deadline if ctx is passed on. Values are encoded as the
// node's [WithCodec] says. The client is never nil; outside of a function its calls fail
// with [Unavailable].
func FromContext(ctx context.Context) *Client {
	caller := engine.NestedCaller(ctx)
	if caller == nil {
		return newClient(failedTransport{errNowhere}, nil, callOptions{})
	}
	return newClient(localTransport{caller}, nil, callOptions{})
}
