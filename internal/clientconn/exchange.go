package clientconn

import (
	"context"
	"time"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/config"
	"github.com/mpreg/mpreg/internal/rpc"
	"github.com/mpreg/mpreg/internal/wire"
)

// Transport has requests executed, by a node at the other end of a link or by the node that
// the client is part of.
type Transport interface {
	// Exchange has a request answered. The response may share the memory of x.
	Exchange(ctx context.Context, rt *RoundTrip) (*wire.Response, error)
	Codec() codec.Codec // the best one for arguments
	Ready(ctx context.Context) error
	Close() error
}

// RoundTrip is one request, and says how it is sent.
type RoundTrip struct {
	Request *wire.Request
	Buffer  *rpc.Exchange // nil if this process runs the request

	Receiver    rpc.Receiver // takes the items and events before the response; nil if there are none
	Idempotent  bool         // to run the request twice does no harm
	AnyNode     bool         // whichever node answers, it answers for the cluster
	CopyResults bool         // the results stay valid when the memory is used again
	Pinned      bool         // after a failure: the link may still read the request's arguments
}

// Options configure a connection.
type Options struct {
	config.CommonOptions
	MaxMessage  int64
	ClusterID   string
	NoDiscovery bool // no other URLs are used than the given ones

	PingInterval, PingTimeout time.Duration // 0: the defaults of a link
}

// probeInterval returns how often a client with these options looks whether its node is silent;
// 0: never.
func (o *Options) probeInterval() time.Duration {
	switch {
	case o.PingInterval < 0:
		return 0
	case o.PingInterval > 0:
		return min(o.PingInterval, maxProbeInterval)
	}
	return maxProbeInterval
}
