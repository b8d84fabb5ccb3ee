// Package mpreg lets programs call each other's functions. A call names a function
// and the data that it works on, and the cluster finds the machine that has both.
//
// A program becomes a node by registering typed Go functions and serving them, and nodes
// form a cluster. A client opens a websocket to any node and can call the functions of all
// nodes, individually or as a graph of calls that use each other's results. Clients can be
// Go programs, browsers, Python programs or shells.
//
//	mpreg.MustRegister("add", func(a, b int) int { return a + b })
//	err := mpreg.Serve(ctx) // until ctx is done and accepted requests have finished
//
//	c := mpreg.NewClient("ws://127.0.0.1:6747")
//	sum, err := mpreg.Call[int](ctx, c, "add", 1, 2)
//
// # Terms
//
//   - A node is a running [Server].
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
//     sets locs, timeouts and other call options. Within a node, [Server.Client]
//     and [FromContext] return clients that need no connection.
//   - Send a graph of calls: [NewRequest] and [Client.Do].
//   - Control and observe calls: [WithAuthenticator], [WithAuthorizer],
//     [WithInterceptors], [WithObserver] and [InfoFromContext].
//   - Form a cluster: [Config].Peers has the URLs of other nodes. [Server.Members] and
//     [Server.Watch] report the membership.
//   - Test: package mpregtest runs whole clusters in a test.
//
// # Errors
//
// A failed call returns an [*Error], which identifies the command, function and node, and
// whether the function may have run ([Executed]). To test for a [Code], use errors.Is(err,
// mpreg.NotFound). Timeouts and cancellations also match context.DeadlineExceeded and
// context.Canceled.
//
// A call that did not start is retried on other nodes. A call that may have started is
// retried only if its function is [Idempotent].
//
// # Values
//
// Arguments and results can be any values that encoding/json supports. Numbers keep their
// kind: decoded into an any, a number is an int64, uint64, *big.Int or float64. A parameter
// or result of type [Value] stays encoded. A function that returns an [iter.Seq2] is a
// stream; see [Func] and [Stream].
//
// # Caveats
//
// Security: by default a node listens on 127.0.0.1, and any program that can reach it can
// call all its functions. Configure a certificate and a token before exposing it to other
// machines; see [TLSFromFiles] and [TokenFromFile]. Nodes trust each other to forward a
// caller's identity.
//
// At most once: a call runs at most once, not exactly once. A call that fails may have
// done its work, and its error says so. A [Request] is not a transaction: if one of its
// commands fails, others may have run.
//
// No persistence: a call runs now or fails. With [WaitForRoute] it waits for a node until
// its context is done. If a node dies, its running calls are lost. Streams are not resumed.
//
// Memory: the caller, the executing node and the coordinating node each hold a whole
// encoded value in memory. No value can exceed [Config].MaxMessageBytes; send larger or
// unbounded data as a stream. Results kept for other commands spill to temporary files
// beyond [Config].LeaseMemoryBytes.
//
// Deadlines: a call has no deadline unless its context or a [Timeout] sets one. At the
// deadline the caller gets an error, but a function that ignores its context keeps running.
// It still counts as in flight, and a draining node waits for it.
//
// Load: concurrent calls of a function are unlimited unless [MaxConcurrent] is set.
//
// Propagation: registrations reach other nodes after a short delay. A call sent to another
// node right after Register can fail with [NotFound].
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

// A Value is an encoded argument or result. A function with a parameter or result of this
// type handles the encoded bytes, and no intermediate node decodes them. A Value may alias
// the message that it arrived in, and then keeps the whole message in memory. See
// [codec.Value].
type Value = codec.Value

// Kwargs are keyword arguments. As the last argument of a call, a Kwargs is sent as the
// call's keyword arguments. As the last parameter of a function, it receives all keyword
// arguments.
type Kwargs map[string]any

var defaultServer = sync.OnceValue(newServer)

// Default returns the single default server, which [Register], [MustRegister] and [Serve]
// use.
func Default() *Server { return defaultServer() }

// Register offers a function on the default server; see [Registry.Register].
func Register(name string, fn any, locs ...string) error {
	return Default().Register(name, fn, locs...)
}

// MustRegister is like [Register] but panics on error. It is intended for program startup.
func MustRegister(name string, fn any, locs ...string) {
	Default().MustRegister(name, fn, locs...)
}

// Serve configures the default server with [ConfigFromEnv] and opts, and runs it until ctx
// is done and the server has drained; see [Server.Serve]. The default server can serve only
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
