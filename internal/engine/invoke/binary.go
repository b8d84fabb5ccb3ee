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
	codecMissing := j.Request.Accept == cborext.BinaryName && j.Codec.Name() != cborext.BinaryName
	if !codecMissing || c.runner.offers.IsBuiltin(c.cmd.Function) {
		return nil
	}
	return rpcerr.New(rpcerr.InvalidArgument, rpcerr.ExecutedNo, "%v", wire.MissingCodec(cborext.BinaryName))
}

// needsNames reports whether a single call has binary messages, or asks for them, where its function declares none.
func (c *Call) needsNames() bool {
	r := c.job.Request
	if !r.IsSingleCall() {
		return false
	}
	params, result := c.fn.Typed.Types()
	takes, returns := slices.ContainsFunc(params, protoscan.Holds), protoscan.Holds(result)
	inv := &c.invocation
	sends := c.input != nil || slices.ContainsFunc(inv.Args, wire.IsForGoOnly) ||
		slices.ContainsFunc(slices.Collect(maps.Values(inv.Kwargs)), wire.IsForGoOnly)
	// A graph asks for the binary codec whatever its results are, and a generated client to get the changes to its arguments.
	wants := r.Accept == cborext.BinaryName && slices.Equal(r.MessageTypes, protoscan.AnyTypes) &&
		result != nil && c.fn.Typed.Method() == nil
	return !takes && !returns || sends && !takes || wants && !returns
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
