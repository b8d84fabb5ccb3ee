package wire_test

import (
	"io"
	"reflect"
	"time"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// smallest returns a new value of a part of a message, in which only the required fields are set.
func smallest(t reflect.Type) reflect.Value {
	stamp := wire.Stamp{Incarnation: 1, Version: 1}
	metadata := wire.Metadata{ID: "id", Version: 1, Parts: []string{"catalog"}}
	failure := rpcerr.Error{Code: rpcerr.Failed}
	v := reflect.New(t).Elem()
	for _, part := range []any{
		failure,
		wire.Ref{Pointer: "/args/0", Command: "a"},
		wire.Default{Depth: 1},
		wire.Nesting{Calls: 1, Tree: 1},
		wire.LeaseUpdate{TTL: time.Microsecond},
		wire.LeftOut{Name: "a", Error: &failure},
		wire.Shards{Name: "a"},
		wire.ChainProgress{Runs: []wire.ChainRun{{}}},
		wire.Founder{Node: "id"},
		wire.Record{ID: "id", Stamp: stamp, MetadataVersion: 1},
		wire.Report{Subject: "id", Stamp: stamp, By: "id"},
		wire.Pull{ID: "id"},
		metadata,
		wire.MetadataSummary{Metadata: metadata},
		wire.Changes{ID: "id", Version: 1},
		wire.Confirmation{ID: "id", Version: 1},
		wire.DigestEntry{Stamp: stamp, MetadataVersion: 1},
		wire.Offer{Name: "f"},
		wire.OfferKey{Name: "f"},
		wire.Departure{Node: "id"},
		wire.Certificate{Use: "ca"},
	} {
		if reflect.TypeOf(part) == t {
			v.Set(reflect.ValueOf(part))
		}
	}
	return v
}

// preparations has a function for each field that needs a particular value, or other fields beside it. It gets the struct
// that declares the field. If it leaves the field at zero, that then gets a value that is made up.
var preparations = map[string]any{
	"Request.Refs":           func(r *wire.Request) { r.Refs = wire.RefsExplicit },
	"Request.Commands":       func(r *wire.Request) { r.Refs = wire.RefsExplicit }, // for their options
	"Request.Window":         func(r *wire.Request) { r.Stream = true },
	"Request.WindowBytes":    func(r *wire.Request) { r.Stream = true },
	"Request.HedgeMS":        func(r *wire.Request) { r.Hedge = true },
	"Request.ID":             func(r *wire.Request) { r.ID = 2 * frameID },
	"Request.LeaseTTL":       func(r *wire.Request) { r.LeaseThreshold++ },
	"Request.RequestedLocs":  func(r *wire.Request) { r.AuthorizedLocs = append(r.AuthorizedLocs, "authorized") },
	"Request.FollowerLocs":   func(r *wire.Request) { r.Chain = true },
	"Request.Splices":        addSplicedArguments,
	"Command.Sharded":        func(c *wire.Command) { c.Locs = append(c.Locs, "shard=1") },
	"Splice.Kwarg":           func(s *wire.Splice) { s.Arg, s.Kwarg = -1, "spliced" },
	"Splice.Arg":             func(s *wire.Splice) { s.Arg = 1 },
	"Splice.Start":           func(s *wire.Splice) { s.Start, s.End = 1, 2 },
	"Splice.End":             func(s *wire.Splice) { s.End = 3 },
	"Response.Error":         func(r *wire.Response) { r.Results = nil },
	"Response.Items":         func(r *wire.Response) { r.Streamed = true },
	"Event.What":             func(e *wire.Event) { e.What = wire.EventFinished },
	"Event.Bytes":            func(e *wire.Event) { e.What = wire.EventFinished },
	"Error.Executed":         func(e *rpcerr.Error) { e.Executed = rpcerr.ExecutedYes },
	"Error.Details":          func(e *rpcerr.Error) { e.Details = map[string]any{"key": "detail"} },
	"Error.Cause":            func(e *rpcerr.Error) { e.Cause = io.EOF },
	"Goaway.Reason":          func(g *wire.Goaway) { g.Reason = wire.GoawayUnused },
	"Gossip.Buckets":         func(g *wire.Gossip) { g.Buckets = append(make([]uint64, wire.GossipBuckets-1), 1) },
	"Stamp.State":            func(s *wire.Stamp) { s.State = wire.Left },
	"Delta.Resources":        func(d *wire.Delta) { d.SetsResources = true },
	"WorkerCall.WindowBytes": func(c *wire.WorkerCall) { c.Window++ },
}

func addSplicedArguments(r *wire.Request) {
	if len(r.Commands) > 0 {
		arg := raw(`"spliced"`)
		r.Commands[0].Args = append(r.Commands[0].Args, arg, arg)
		r.Commands[0].Kwargs = map[string]codec.Value{"spliced": arg}
	}
}
