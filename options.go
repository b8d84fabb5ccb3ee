package mpreg

import (
	"context"
	"crypto/tls"
	"log/slog"
	"maps"
	"net"
	"slices"
	"time"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/clientconn"
	"github.com/mpreg/mpreg/internal/config"
	"github.com/mpreg/mpreg/internal/hook"
	"github.com/mpreg/mpreg/internal/wire"
)

// Prefer makes calls run where all of these locs are offered, if a node there is up and not
// overloaded, and elsewhere if not. So a call can stay in its zone, or go to a copy in memory, and
// yet does not fail without it. [At] insists.
//
// A place counts as overloaded if it refuses calls for a limit, or if its calls take at least 10 ms
// and four times as long as elsewhere. A [Key] and large inputs that a node holds count before
// preferred locs.
func Prefer(locs ...string) CallOption {
	return callOption(func(o *callOptions) {
		if len(locs) > 0 {
			m := o.ownManner()
			m.Prefer = slices.Concat(m.Prefer, locs)
		}
	})
}

// Key makes calls with the same key run on the same node, of those that offer the function with the
// locs of the call. So a node can keep in memory what belongs to a user or a document. If that node
// refuses the call, drains or is gone, the next one in the order of the key runs it; all nodes agree
// on the order. It depends on the names of the nodes, so give them names that outlast a restart.
//
// A key is a hint, not a lock: while nodes come and go, two of them may run calls with the same key at
// the same time. Numbers are their digits, and an empty text is no key. [OnNode] and [At] count before
// the key.
func Key[K ~string | ~int | ~int8 | ~int16 | ~int32 | ~int64 | ~uint | ~uint8 | ~uint16 | ~uint32 | ~uint64](key K) CallOption {
	text, _ := keyText(key)
	return callOption(func(o *callOptions) {
		if text != "" || o.manner != nil {
			o.ownManner().Key = text
		}
	})
}

// ownManner returns the manner of the calls, which only these options have and may change.
func (o *callOptions) ownManner() *wire.CommandOptions {
	m := new(wire.CommandOptions)
	if o.manner != nil {
		*m = *o.manner
	}
	o.manner = m
	return m
}

// ServerOption is a setting of a node that does not fit in a [Config]. Pass it to
// [NewServer] or [Serve].
type ServerOption interface{ applyServer(*serverSettings) }

// ClientOption is a setting of a [Client]. Pass it to [NewClient].
type ClientOption interface{ applyClient(*clientOptions) }

// Option is a setting that both nodes and clients have.
type Option interface {
	ServerOption
	ClientOption
}

// CallOption is a setting of calls. Pass it to [Client.With] for the calls of the view
// that With returns, or to [NewClient] for all calls of the client.
//
// Call options have short names, such as [At] and [Timeout]. Options that begin with
// "With" set up a node or a client, except for [WithClusterID], which is a call option.
type CallOption interface {
	ClientOption
	applyCall(*callOptions)
}

// DialFunc opens a network connection, as net.Dialer.DialContext does.
type DialFunc func(ctx context.Context, network, addr string) (net.Conn, error)

type clientOptions struct {
	clientconn.Options
	middleware
	call callOptions
}

type callOptions struct {
	locs      []string
	timeout   time.Duration
	node      string
	headers   map[string]string
	clusterID string
	allLocs   bool // CallAll calls every offer
	anyNode   bool // CallAll asks which nodes there are

	manner     *wire.CommandOptions // of each command; nil if there is none
	idempotent bool                 // making a call twice does no harm
	wait       bool                 // wait for a connection and for a node that can run the call
	hedge      bool                 // make a second attempt if the first takes long
	hedgeAfter time.Duration        // when to make it; 0: after the time that most calls take
	onEvent    func(Event)

	stream *streamed // takes the items of this one call; nil if the caller wants the whole result
}

type commonOption func(*config.CommonOptions)

func (f commonOption) applyServer(o *serverSettings) { f(&o.node.CommonOptions) }

func (f commonOption) applyClient(o *clientOptions) { f(&o.CommonOptions) }

type serverOption func(*serverSettings)

func (f serverOption) applyServer(o *serverSettings) { f(o) }

type clientOption func(*clientOptions)

func (f clientOption) applyClient(o *clientOptions) { f(o) }

type callOption func(*callOptions)

func (f callOption) applyCall(o *callOptions) { f(o) }

func (f callOption) applyClient(o *clientOptions) { f(&o.call) }

// WithLogger sets the logger of a node or client. Default: slog.Default() at the time
// when the node or client starts. Lines have the attributes node, peer, request and
// command where they apply.
func WithLogger(l *slog.Logger) Option {
	return commonOption(func(o *config.CommonOptions) { o.Logger = l })
}

// WithTLS sets the TLS configuration. With it a node listens for wss:// connections, so c
// must have a certificate for a node, unless that is mounted. Clients, and nodes that dial
// their peers, use it for wss:// URLs. They don't need this option if the system's root
// certificates are enough.
func WithTLS(c *tls.Config) Option { return commonOption(config.WithTLS(c)) }

// WithCodec sets the codec in which a client sends arguments and asks for results. For a
// node, it is the codec of the node's own client; see [Server.Client]. Default: JSON.
//
// CBOR is faster than JSON, and carries bytes and NaN. A codec of your own must be given
// to every client and node that decodes its values; nodes that only pass a value on don't
// need it. Connections of the JSON protocol carry only JSON: values of other codecs are
// converted.
func WithCodec(c codec.Codec) Option {
	return commonOption(func(o *config.CommonOptions) { o.Codec = c })
}

// WithInterceptors adds interceptors. They run inside the interceptors of earlier
// options; see [Interceptor].
func WithInterceptors(i ...Interceptor) Option {
	return middlewareOption(func(o *middleware) { o.interceptors = append(o.interceptors, i...) })
}

// WithTracer sets the function that makes spans of the steps of calls: for a client, of its
// calls; for a node, of the requests that it executes, of their commands, and of what it passes on
// to other nodes.
func WithTracer(t Tracer) Option {
	return middlewareOption(func(o *middleware) { o.tracer = t })
}

// WithDialer sets the function that opens the connections of a client, or of a node to
// its peers. Use it for a proxy, or for the network of a test. For wss:// URLs, TLS runs
// over the connection that dial returns. Default: a net.Dialer.
func WithDialer(dial DialFunc) Option {
	return commonOption(func(o *config.CommonOptions) { o.Dial = config.DialFunc(dial) })
}

// WithListener makes the node accept connections from l instead of listening on the host
// and port of its [Config]. [Server.Serve] closes l.
func WithListener(l net.Listener) ServerOption {
	return serverOption(func(o *serverSettings) { o.node.Listener = l })
}

// WithMount makes the node part of your own HTTP server. The node does not listen: your
// server passes requests for the path of url to [Server.ServeHTTP]. Clients and other
// nodes reach the node at url, such as wss://api.example.com/mpreg.
func WithMount(url string) ServerOption {
	return serverOption(func(o *serverSettings) { o.node.Mounted, o.node.MountURL = true, url })
}

// WithAuthenticator sets the function that decides who may connect. Default: every
// program that can reach the node may.
func WithAuthenticator(a Authenticator) ServerOption {
	return serverOption(func(o *serverSettings) { o.node.Authenticate = importAuthenticator(a) })
}

// WithAuthorizer sets the function that decides which caller may run which function of this
// node, wherever the call came in. Default: every caller may run every function.
func WithAuthorizer(a Authorizer) ServerOption {
	return serverOption(func(o *serverSettings) { o.node.Authorize = importAuthorizer(a) })
}

// WithEntryAuthorizer sets the function that decides about each command that a client or a
// worker sends to this node, whichever node runs it. So a node that all clients use can guard the
// nodes behind it. Calls that other nodes pass on, and those of this program, are not asked about.
//
// The Authorizer is asked for each attempt, and the call then goes to the offer whose locs the
// Authorizer was told, or to one that has more. If no node offers the function now, it is asked
// too, with OfferLocs nil, before the call waits or fails.
func WithEntryAuthorizer(a Authorizer) ServerOption {
	return serverOption(func(o *serverSettings) { o.node.AuthorizeEntry = importAuthorizer(a) })
}

// WithDrainAuthorizer sets the function that decides which caller may stop this node by a call of
// mpreg.drain. The node then drains, and [Server.Serve] returns, as if its context had ended. The
// other authorizers are asked first. Default: no caller may.
func WithDrainAuthorizer(a Authorizer) ServerOption {
	return serverOption(func(o *serverSettings) { o.authorizeDrain = importAuthorizer(a) })
}

// WithObserver adds a function that is told of every request that the node executes or
// refuses, and of the request's commands. [Server.Observe] does so later.
func WithObserver(obs Observer) ServerOption {
	return serverOption(func(o *serverSettings) { o.observers = append(o.observers, obs) })
}

// WithPeers sets a function that returns the URLs of nodes, besides those of [Config].Peers or of
// [NewClient]: from a registry of services, for example. A client then needs no others.
//
// A node calls the function when it starts, every 30 s, and every 2 s while it has no link to another
// node. If the function returns an error, the URLs of the last call stay in use. A client calls it when
// it connects and its other URLs have not answered within 250 ms each.
func WithPeers(f func(context.Context) (urls []string, err error)) Option {
	return commonOption(func(o *config.CommonOptions) { o.Peers = f })
}

// WithToken sets the token that a client sends to its node, or that a node sends to the
// peers that it dials. It is a bearer token in the Authorization header of the handshake.
//
// A node with a token and without an [Authenticator] lets only programs that show the same
// token join as nodes. Clients and workers need none.
func WithToken(token string) Option { return commonOption(config.WithToken(token)) }

// WithMaxMessageBytes sets the size of the largest answer that a client accepts, in bytes
// after decompression. 0 means the default, 64 MiB; a negative n means no limit. The
// limit of a node is [Config].MaxMessageBytes.
func WithMaxMessageBytes(n int64) ClientOption {
	return clientOption(func(o *clientOptions) { o.MaxMessage = n })
}

// WithoutDiscovery keeps a client to the URLs that [NewClient] was given. Without it, nodes tell the
// client of others, and the client connects to one of these when it can't reach its own.
func WithoutDiscovery() ClientOption {
	return clientOption(func(o *clientOptions) { o.NoDiscovery = true })
}

// WithKeepalive sets after which silence a client pings its node, and how long the node may
// take to answer before the client ends the connection, and fails the calls that wait on it.
// 0 means the defaults, 15 s and 10 s. A proxy that drops idle connections may need a shorter
// interval. With a negative interval the client sends no pings.
//
// While calls wait for a silent node, the client pings it at once, and makes new calls at
// another node after 3 s without a sign of life, or after 4 times interval if that is less.
func WithKeepalive(interval, timeout time.Duration) ClientOption {
	return clientOption(func(o *clientOptions) { o.PingInterval, o.PingTimeout = interval, timeout })
}

// WithClusterID makes calls fail with [WrongCluster] if the client is connected to a node
// of another cluster. Default: the cluster is not checked.
func WithClusterID(id string) CallOption {
	return callOption(func(o *callOptions) { o.clusterID = id })
}

// At adds locs (labels of the data or device that a function runs against). The calls go
// to a node that offers the function with all of them. In a [Request], they are added to
// the locs of each command.
func At(locs ...string) CallOption {
	return callOption(func(o *callOptions) { o.locs = slices.Clip(append(o.locs, locs...)) })
}

// Timeout sets the time that each call, request or stream may take. If the deadline of
// the context is earlier, that deadline counts. 0, the default, means that only the context
// bounds the time. A negative time is over: the calls fail with [DeadlineExceeded], not executed.
func Timeout(d time.Duration) CallOption {
	return callOption(func(o *callOptions) { o.timeout = d })
}

// OnNode makes the calls run on the node with this id or name, and on no other. They fail
// with [NotFound] if the cluster has no such node, or if the node does not offer the
// function, and with [Unavailable] if it can't be reached. If several nodes have the
// name, the one that was started last is meant.
func OnNode(node string) CallOption {
	return callOption(func(o *callOptions) { o.node = node })
}

// Header adds a header to the calls. Every function that runs for them finds it in
// [Info].Headers. Keys are case-sensitive, except for "traceparent" and "tracestate", which do
// what [ContextWithTrace] does.
func Header(key, value string) CallOption {
	return callOption(func(o *callOptions) {
		o.headers = maps.Clone(o.headers)
		if o.headers == nil {
			o.headers = make(map[string]string, 1)
		}
		o.headers[key] = value
	})
}

// WaitForRoute makes calls wait instead of failing at once with [Unavailable] or
// [NotFound]. They wait until the client is connected, and then until a node offers the
// function with the call's locs, but no longer than their context. So give the calls a
// deadline.
func WaitForRoute() CallOption {
	return callOption(func(o *callOptions) { o.wait = true })
}

// Hedge starts a second attempt at another node if a command has not ended after this
// time. The first success counts, and the other attempt is canceled. Functions that are
// not registered as [Idempotent] and streams get no second attempt.
//
// If after is 0, the time is chosen: within it, the node that received the request has
// seen 95 % of the function's calls end. A node makes about one
// second attempt for ten calls of a client, and for ten calls of all clients.
func Hedge(after time.Duration) CallOption {
	return callOption(func(o *callOptions) { o.hedge, o.hedgeAfter = true, max(after, 0) })
}

// OnEvent sets a function that is called when a command of a call or request starts,
// finishes or fails; see [CommandStarted], [CommandFinished] and [CommandFailed].
//
// The goroutine that made the call runs f, for one event after the other, and the call
// waits for f. f is not called after the call has returned. [Client.CallAll] makes
// several calls at a time, so there f is called concurrently. If a request is sent again,
// its events come again.
func OnEvent(f func(Event)) CallOption {
	return callOption(func(o *callOptions) { o.onEvent = f })
}

type serverSettings struct {
	middleware
	node           config.ServerOptions
	observers      []Observer
	authorizeDrain hook.Authorizer // for mpreg.drain; nil rejects all callers
}

// middleware is the application code that wraps calls, on both clients and servers.
type middleware struct {
	interceptors []Interceptor
	tracer       Tracer
}

type middlewareOption func(*middleware)

func (f middlewareOption) applyServer(o *serverSettings) { f(&o.middleware) }

func (f middlewareOption) applyClient(o *clientOptions) { f(&o.middleware) }
