package clientconn

import (
	"context"
	"time"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/rpc"
	"github.com/mpreg/mpreg/internal/wire"
)

// Transport executes requests on a remote node or on the node in this process.
type Transport interface {
	// Exchange sends a request and returns its response, which may be stored in rt.Buffer. The
	// values in it stay valid, unless the caller lets rt.Buffer reuse them.
	Exchange(ctx context.Context, rt *RoundTrip) (*wire.Response, error)
	Codec() codec.Codec  // preferred for arguments
	HasCodec() bool      // the application chose the codec
	Report(*wire.Failed) // tells the node, if that is possible without waiting
	Ready(ctx context.Context) error
	Close() error
}

// RoundTrip is a request with its transport options.
type RoundTrip struct {
	Request *wire.Request
	Buffer  *rpc.Exchange // nil for an in-process transport
	Codec   codec.Codec   // for results; nil means the transport's

	Receiver   rpc.Receiver // receives stream items and events; may be nil
	Idempotent bool         // the request may safely run twice
	AnyNode    bool         // any node can respond for the whole cluster

	ctx      context.Context // of the pending attempt, if that may be hedged
	sentAt   time.Time       // of that attempt
	received int64           // the bytes that its link had received by then
	hedge    *hedge          // of that attempt; nil unless its link has gone silent
}
