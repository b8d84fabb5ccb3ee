// Package mpreg lets programs call each other's functions. A call names a function
// and the data that it works on, and the cluster finds the machine that has both.
//
// A program imports this package, registers typed Go functions and serves them: it is
// then a node, and several nodes form a cluster. A client opens a websocket to any node
// and can call the functions of all, one at a time or as a graph of calls that use each
// other's results. Clients can be Go programs, browsers, Python programs or shells.
//
//	mpreg.MustRegister("add", func(a, b int) int { return a + b })
//	err := mpreg.Serve(ctx) // until ctx ends and all accepted requests are answered
//
//	c := mpreg.NewClient("ws://127.0.0.1:6747")
//	sum, err := mpreg.Call[int](ctx, c, "add", 1, 2)
//
// # Terms
//
//   - A node is a [Server] that serves.
//   - A function is a Go function that is registered under a name, with any number of
//     locs. A loc is a label of the data or device that the function runs against, such
//     as "dataset-7" or "gpu". A call can name locs too, and goes to a function that has
//     all of them.
//   - A command is one call within a [Request]. Its arguments may be the results of other
//     commands of the request.
//   - A link is the websocket between a [Client] and a node, or between two nodes.
//
// # Where to look
//
//   - Offer functions: [Registry.Register] says which Go functions can be registered.
//     To register a function with options, such as [Idempotent] and [MaxConcurrent], make a
//     [Function] of it with [Func].
//   - Run a node: [NewServer], [Server.Serve] and [Config].
//   - Call functions: [NewClient], [Call], [Stream], [CallAll] and [Bind]. [Client.With]
//     sets locs, time limits and other options of calls. Within a node, [Server.Client]
//     and [FromContext] return clients that need no connection.
//   - Send a graph of calls: [NewRequest] and [Client.Do].
//   - Control and observe calls: [WithAuthenticator], [WithAuthorizer],
//     [WithInterceptors], [WithObserver] and [InfoFromContext].
//   - Form a cluster: [Config].Peers has the URLs of other nodes. [Server.Members] and
//     [Server.Watch] report which nodes there are.
//   - Test: package mpregtest runs whole clusters in a test.
//
// # Errors
//
// A call fails with an [*Error]. It says which command and which function failed, on
// which node, and whether the function may have run ([Executed]). To test for a [Code],
// use errors.Is(err, mpreg.NotFound). Errors of deadlines and cancellation also match
// context.DeadlineExceeded and context.Canceled.
//
// If a call did not start at one node, it is tried at other nodes. If it may have
// started, it is tried again only if its function is [Idempotent].
//
// # Values
//
// Arguments and results can be all values that encoding/json can carry. Numbers keep
// their kind: decoded into an any, a number is an int64, uint64, *big.Int or float64. A
// parameter or result of type [Value] is passed on in its encoded form. A function that
// returns an [iter.Seq2] is a stream; see [Func] and [Stream].
//
// # Caveats
//
// Security: by default a node listens on 127.0.0.1, and every program that can reach the
// node can call all of its functions. Before you let other machines reach it, give it a
// certificate and a token: see [TLSFromFiles] and [TokenFromFile]. The nodes of a cluster
// trust each other: if a node passes on a call, other nodes believe what it says about the
// caller.
//
// At most once: a call runs at most once, not exactly once. A call that fails may have
// done its work, and its error says so. A [Request] is not a transaction: if one of its
// commands fails, others may have run.
//
// Nothing is stored: a call is made now or fails. [WaitForRoute] makes calls wait for a
// node, but no longer than their context. If a node dies, the calls that it was running
// are lost. Streams are not resumed.
//
// Memory: the caller, the node that runs the function and the node that coordinates the
// request each hold a value in memory as a whole, in its encoded form. No value can be
// larger than [Config].MaxMessageBytes; send larger or endless data as a stream. A node
// that keeps results for other commands writes them to temporary files when they exceed
// [Config].LeaseMemoryBytes.
//
// Deadlines: a call has no deadline unless its context has one or the caller sets a
// [Timeout]. When the deadline passes, the caller gets its error, but a function that
// does not watch its context runs on. It still counts as a call in flight, and a node
// that drains waits for it.
//
// Load: a node runs any number of calls of a function at a time, unless [MaxConcurrent]
// bounds them.
//
// Delay: other nodes learn of a new function within moments, not at once. A call that
// enters the cluster at another node right after Register can fail with [NotFound].
//
// Names as arguments: clients in other languages can send requests without explicit
// references. In such a request, a string that equals the name of another command stands
// for that command's result. Requests that [NewRequest] builds do not have this
// ambiguity.
package mpreg

import (
	"context"
	"sync"

	"github.com/mpreg/mpreg/codec"
)

var defaultServer = sync.OnceValue(newServer)

// Default returns the default server, which the functions [Register], [MustRegister] and
// [Serve] use. It is the same in every call.
func Default() *Server { return defaultServer() }

// Register offers a function on the default server; see [Registry.Register].
func Register(name string, fn any, locs ...string) error {
	return Default().Register(name, fn, locs...)
}

// MustRegister is like [Register], but panics if there is an error. Use it when the
// program starts.
func MustRegister(name string, fn any, locs ...string) {
	Default().MustRegister(name, fn, locs...)
}

// Serve configures the default server with [ConfigFromEnv] and opts, and runs it until
// ctx ends and the server has drained; see [Server.Serve]. The default server serves
// once.
func Serve(ctx context.Context, opts ...ServerOption) error {
	cfg, err := ConfigFromEnv()
	if err != nil {
		return err
	}
	if err := Default().configure(cfg, opts); err != nil {
		return err
	}
	return Default().Serve(ctx)
}

// Value is an encoded argument or result. A function that has a parameter or result of
// this type gets or returns the encoded bytes, and no node on the way decodes them. A
// Value may be a part of the message that it came in. While you keep the Value, the whole
// message stays in memory. See [codec.Value].
type Value = codec.Value

// Kwargs are keyword arguments. As the last argument of a call, a Kwargs is sent as the
// call's keyword arguments. As the last parameter of a function, it receives all keyword
// arguments.
type Kwargs map[string]any
