package invoke

import (
	"maps"
	"slices"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/hook"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
	"github.com/mpreg/mpreg/internal/wire/cborext"
)

// checkCodec rejects a call in the binary protobuf codec if this node lacks it. Decoding the arguments would not always
// tell: the function would fail at the first item of an input stream, or return a message without protobuf's rules.
func (c *Call) checkCodec() error {
	j := c.job
	if j.Request.Accept != cborext.BinaryName || j.Codec.Name() == cborext.BinaryName || c.runner.offers.IsBuiltin(c.cmd.Function) {
		return nil
	}
	return rpcerr.New(rpcerr.InvalidArgument, rpcerr.ExecutedNo, "%v", wire.MissingCodec(cborext.BinaryName))
}

// convertForWorker replaces the arguments in the binary protobuf codec, which no worker has, with CBOR, and packed ones
// with JSON.
func convertForWorker(inv *hook.Invocation) error {
	inv.Args = wire.UnpackAll(inv.Args)
	if slices.ContainsFunc(inv.Args, wire.IsForGoOnly) {
		inv.Args = slices.Clone(inv.Args)
	}
	var err error
	for i, v := range inv.Args {
		if !wire.IsForGoOnly(v) {
			continue
		}
		if inv.Args[i], err = v.In(codec.CBOR{}); err != nil {
			return rpcerr.New(rpcerr.InvalidArgument, rpcerr.ExecutedNo, "cannot convert args[%d] for a worker: %v", i, err)
		}
	}
	cloned := false
	for key, v := range inv.Kwargs {
		if !wire.IsForGoOnly(v) {
			continue
		}
		if !cloned {
			inv.Kwargs = maps.Clone(inv.Kwargs)
			cloned = true
		}
		if inv.Kwargs[key], err = v.In(codec.CBOR{}); err != nil {
			return rpcerr.New(rpcerr.InvalidArgument, rpcerr.ExecutedNo, "cannot convert keyword %q for a worker: %v", key, err)
		}
	}
	return nil
}
