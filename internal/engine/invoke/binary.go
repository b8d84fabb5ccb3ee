package invoke

import (
	"maps"
	"slices"

	"github.com/mpreg/mpreg/internal/hook"
	"github.com/mpreg/mpreg/internal/protoscan"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
	"github.com/mpreg/mpreg/internal/wire/cborext"
)

// checkCodec rejects a call that asks for the binary protobuf codec if this node lacks the codec. Built-in functions
// are exempt.
//
// Decoding the arguments would not always reveal the problem. The function would start, and then fail at the first item
// of an input stream, or return a message that is not encoded by protobuf's rules.
func (c *Call) checkCodec() error {
	j := c.job
	codecMissing := j.Request.Accept == cborext.BinaryName && j.Codec.Name() != cborext.BinaryName ||
		len(j.Request.MessageTypes) > 0 && cborext.BinaryCodec() == nil
	if !codecMissing || c.runner.offers.IsBuiltin(c.cmd.Function) {
		return nil
	}
	return rpcerr.New(rpcerr.InvalidArgument, rpcerr.ExecutedNo, "%v", wire.MissingCodec(cborext.BinaryName))
}

// convertForWorker converts the arguments of inv to codecs that workers support. Binary protobuf becomes CBOR, and
// packed JSON, which embeds binary blocks, becomes plain JSON. The slice and the map are shared with the original call,
// so they are cloned before the first change.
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
		inv.Args[i], err = protoscan.ForWorker(v)
		if err != nil {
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
		inv.Kwargs[key], err = protoscan.ForWorker(v)
		if err != nil {
			return rpcerr.New(rpcerr.InvalidArgument, rpcerr.ExecutedNo, "cannot convert keyword %q for a worker: %v", key, err)
		}
	}
	return nil
}
