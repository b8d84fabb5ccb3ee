package mpreg

import (
	"context"
	"maps"
	"slices"

	"github.com/mpreg/mpreg/internal/engine"
)

// Info describes the call that a function is serving; see [InfoFromContext].
type Info struct {
	Request  string            // the request's ID, chosen by the caller; other callers may use the same ID
	Command  string            // the command's name within its request
	Function string            // the name under which the function was called
	Locs     []string          // the locs that the caller asked for
	Node     string            // the name of the node that runs the function
	NodeID   string            // the ID of that node
	Peer     string            // the address of the caller; empty for an in-process call
	Identity Identity          // the caller, according to the Authenticator; zero if the node has none
	Headers  map[string]string // the headers that the caller sent; must not be modified
	Trace    string            // the W3C traceparent of the context; see ContextWithTrace
}

// InfoFromContext returns information about the current call, given the context passed to
// the function. Outside a call it returns the zero Info.
func InfoFromContext(ctx context.Context) Info {
	s, ok := engine.InfoFromContext(ctx)
	if !ok {
		return Info{}
	}
	traceparent, _ := TraceFromContext(ctx)
	identity := *s.Origin.Identity
	identity.Claims = maps.Clone(identity.Claims) // shared with later calls
	return Info{
		Request:  s.Request,
		Command:  s.Command,
		Function: s.Function,
		Locs:     slices.Clone(s.Locs), // shared with later calls
		Node:     s.Node.Name(),
		NodeID:   s.Node.ID,
		Peer:     s.Origin.Peer,
		Identity: Identity(identity),
		Headers:  s.Headers,
		Trace:    traceparent,
	}
}

// FromContext returns a client of the node that is running the current function. Its calls
// act on behalf of the function's caller: they propagate the caller's identity, headers and
// trace, and its deadline if they are given ctx. Values are encoded with the node's codec;
// see [WithCodec].
//
// The client is never nil. Outside a function, its calls fail with [Unavailable].
func FromContext(ctx context.Context) *Client {
	caller := engine.NestedCaller(ctx)
	if caller == nil {
		return newClient(failedTransport{errNoNode}, nil, callOptions{})
	}
	return newClient(localTransport{caller}, nil, callOptions{})
}
