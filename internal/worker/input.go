package worker

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/link"
	"github.com/mpreg/mpreg/internal/rpc"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// An input is the input stream of one attempt. It is the [rpc.InputWriter] of its sender.
type input struct {
	sender *rpc.InputSender[string]
	worker *Worker
	param  inputParam
	attach bool   // see Worker.attaches
	caller uint32 // see [link.SendOptions]
	stream link.Stream

	failure   atomic.Pointer[rpcerr.Error] // set by Abort
	interrupt context.CancelFunc           // of the attempt
}

// callWithInput is [Worker.call] for a call whose argument at position is an input stream. Once the worker has pulled,
// any error says that the function ran, so nothing retries the call.
func (w *Worker) callWithInput(ctx context.Context, s *slot, call *callState, position int) (codec.Value, *rpcerr.Error) {
	items := wire.InputOf(call.Args[position])
	if err := checkInput(items, position, s.offer.input); err != nil {
		w.callSent(s.ticket)
		return codec.Value{}, err
	}
	ctx, interrupt := context.WithCancel(ctx)
	defer interrupt()
	in := &input{
		worker: w, param: *s.offer.input, attach: w.attaches(s.offer, call), caller: uint32(call.CallerKey), interrupt: interrupt,
	}
	in.sender = rpc.NewInputSender(ctx, items, in)
	defer in.sender.Stop() // also if the caller's code exits the goroutine
	call.input = in

	v, err := w.exchange(ctx, s, call)
	if err == nil {
		return v, nil
	}
	in.sender.Stop()
	if failure := in.failure.Load(); failure != nil {
		return codec.Value{}, failure
	}
	if !in.sender.Pulled() {
		return codec.Value{}, err
	}
	if rejectsItem(err) {
		err = err.WithDetail("argument", int64(position))
	}
	return codec.Value{}, err.WithExecuted(rpcerr.ExecutedYes)
}

// rejectsItem reports whether a worker's error names an item that does not fit, but not its argument as a Go function's does.
func rejectsItem(e *rpcerr.Error) bool {
	return e.Code == rpcerr.InvalidArgument && e.Details["item"] != nil && e.Details["argument"] == nil
}

// checkInput rejects an input stream that cannot be sent for the declared parameter, which may be nil. The worker would
// take the placeholder for null.
func checkInput(items *wire.Input, position int, declared *inputParam) *rpcerr.Error {
	var e *rpcerr.Error
	switch {
	case items.Claimed():
		return wire.ErrInputClaimed()
	case declared == nil:
		e = rpcerr.New(rpcerr.InvalidArgument, rpcerr.ExecutedNo,
			"args[%d] is an input stream, but the worker's function takes none; pass a list", position)
	case declared.Position != position:
		e = rpcerr.New(rpcerr.InvalidArgument, rpcerr.ExecutedNo,
			"args[%d] is an input stream, but the worker's function takes it as args[%d]", position, declared.Position)
	default:
		return nil
	}
	return e.WithDetail("argument", int64(position))
}

// Pull grants credit to the input stream of call u, if that is still running.
func (w *Worker) Pull(u string, credit int64) {
	if in := w.inputOf(u); in != nil {
		in.sender.Grant(u, credit)
	}
}

// FailInput fails a call whose pull was discarded. Its function would wait forever.
func (w *Worker) FailInput(u string, e *rpcerr.Error) {
	if in := w.inputOf(u); in != nil {
		in.Abort(u, e)
	}
}

func (w *Worker) inputOf(u string) *input {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.calls[u].input
}

// pulled reports whether the worker has asked for an item. in may be nil.
func (in *input) pulled() bool { return in != nil && in.sender.Pulled() }

// WriteItem implements [rpc.InputWriter].
func (in *input) WriteItem(ctx context.Context, u string, n int64, item codec.Value) (cost int64, err error) {
	message, err := in.appendItem(wire.BufferFor(len(item.Bytes())), u, item)
	if err != nil {
		return 0, in.itemError(n, rpcerr.From(err))
	}
	defer link.Recycle(message)
	return wire.InputCost(len(message)), in.write(ctx, message)
}

// appendItem appends the message of an item. Its error is an *rpcerr.Error.
func (in *input) appendItem(dst []byte, u string, item codec.Value) ([]byte, error) {
	if in.param.Bytes && wire.IsCBORText(item) { // in JSON, the worker could not tell it from base64
		return dst, rpcerr.New(rpcerr.InvalidArgument, rpcerr.ExecutedYes, "want bytes, not text")
	}
	if wire.IsForGoOnly(item) {
		converted, err := item.In(codec.CBOR{})
		if err != nil {
			return dst, rpcerr.New(rpcerr.InvalidArgument, rpcerr.ExecutedYes, "cannot convert it for a worker: %v", err)
		}
		item = converted
	}
	w := in.worker
	canAttach := takesAttachments(w.link)
	m := wire.InputMessage{U: u, Item: item, MaxBytes: w.messageLimit(), Attach: in.attach || canAttach && wire.IsByteString(item)}
	message, err := wire.AppendInputMessage(dst, &m)
	if errors.Is(err, rpcerr.InvalidArgument) && !m.Attach && canAttach { // JSON lacks a value, such as NaN
		m.Attach = true
		return wire.AppendInputMessage(dst, &m)
	}
	return message, err
}

// itemError adds to e which item is at fault.
func (in *input) itemError(n int64, e *rpcerr.Error) *rpcerr.Error {
	if e.Code == rpcerr.InvalidArgument {
		e = rpcerr.New(e.Code, rpcerr.ExecutedYes, "invalid item %d of args[%d]: %s", n, in.param.Position, e.Message)
	}
	return e.WithDetail("argument", int64(in.param.Position)).WithDetail("item", n)
}

// WriteEnd implements [rpc.InputWriter].
func (in *input) WriteEnd(ctx context.Context, u string, items int64) {
	_ = in.write(ctx, wire.AppendInputEnd(nil, wire.InputEnd{U: u, Items: items})) // the call has ended
}

func (in *input) write(ctx context.Context, message []byte) error {
	o := link.SendOptions{Kind: in.worker.kindOf(message), Caller: in.caller, Stream: &in.stream}
	if in.worker.link.SendParts(ctx, [][]byte{message}, o, nil) != nil {
		return rpc.ErrNotSent
	}
	return nil
}

// Abort implements [rpc.InputWriter]. The attempt then cancels the call at the worker, as it does for its caller.
func (in *input) Abort(_ string, e *rpcerr.Error) {
	in.failure.CompareAndSwap(nil, e)
	in.interrupt()
}

// Discard implements [rpc.InputWriter].
func (in *input) Discard() { in.worker.link.Discard(&in.stream) }
