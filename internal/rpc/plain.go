package rpc

import (
	"slices"
	"strings"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
	"github.com/mpreg/mpreg/internal/wire/cborext"
)

// The following methods write a frame with values that the peer can decode; see [wire.FeatureTags].

func (p *Peer) encodeRequest(f *wire.Frame, id uint64, r *wire.Request) (err error) {
	if r.Accept == cborext.BinaryName && p.node == "" {
		if err := p.checkCoordinator(r); err != nil {
			return err
		}
	}
	if p.plain {
		if r, err = r.Plain(); err != nil {
			return err
		}
	}
	return f.Request(id, r)
}

// checkCoordinator rejects a call graph in the binary protobuf codec if the peer would have to look into its results,
// and lacks that codec. The peer itself would notice only after some commands have run.
func (p *Peer) checkCoordinator(r *wire.Request) error {
	if slices.Contains(p.remoteHello.Codecs, cborext.BinaryName) {
		return nil
	}
	for i := range r.Commands {
		if c := &r.Commands[i]; c.FansOut() || slices.ContainsFunc(c.Refs, readsResult) {
			return rpcerr.New(rpcerr.InvalidArgument, rpcerr.ExecutedNo, "cannot coordinate the request: %v", wire.MissingCodec(r.Accept)).
				At(c.Name, c.Function, p.remoteHello.Name)
		}
	}
	return nil
}

// readsResult reports whether a reference is anything but a whole result as a whole argument.
func readsResult(ref wire.Ref) bool {
	return len(ref.Path) > 0 || strings.Count(ref.Pointer, "/") != 2
}

// EncodeResponse is [wire.Frame.Response] for this peer.
func (p *Peer) EncodeResponse(f *wire.Frame, id uint64, r *wire.Response, limit int64) (err error) {
	if p.plain {
		if r, err = r.Plain(); err != nil {
			return err
		}
	}
	return f.Response(id, r, limit)
}

// Readable returns a stream item in a form that the peer can decode.
func (p *Peer) Readable(item codec.Value) (codec.Value, error) {
	if p.plain {
		return wire.PlainValue(item)
	}
	return item, nil
}
