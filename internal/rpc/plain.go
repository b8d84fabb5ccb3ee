package rpc

import (
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/wire"
)

// The following methods write a frame with values that the peer can decode; see [wire.FeatureTags].

func (p *Peer) encodeRequest(f *wire.Frame, id uint64, r *wire.Request) (err error) {
	if p.plain {
		if r, err = r.Plain(); err != nil {
			return err
		}
	}
	return f.Request(id, r)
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
