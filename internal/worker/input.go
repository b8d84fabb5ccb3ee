package worker

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/link"
	"github.com/mpreg/mpreg/internal/protoscan"
	"github.com/mpreg/mpreg/internal/rpc"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// An input forwards a caller's input stream to the worker of one attempt.
//
// The call's message has only a placeholder for the stream. When the function wants items, the worker pulls: it sends a
// message that grants credit in bytes. The sender then reads items from the caller, and writes them through the input's
// [rpc.InputWriter] methods. Items cannot be read twice, so a call can be retried only until the first pull.
type input struct {
	sender *rpc.InputSender[string]
	worker *Worker
	param  inputParam
	attach bool   // see Worker.attaches
	caller uint32 // see [link.SendOptions]
	stream link.Stream

	failure   atomic.Pointer[rpcerr.Error] // the first error passed to Abort
	interrupt context.CancelFunc           // cancels the attempt's context
}

// callWithInput runs an attempt of a call whose argument at position is an input stream. Once the worker has pulled,
// any error reports that the function ran, so that nothing retries the call.
func (w *Worker) callWithInput(ctx context.Context, s *slot, call *callState, position int) (codec.Value, *rpcerr.Error) {
	items := wire.InputOf(call.Args[position])
	if err := checkInput(items, position, s.offer.input); err != nil {
		w.callSent(s.ticket) // the call will never be sent, so nothing must wait for it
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
	if failure := in.failure.Load(); failure != nil { // report why the input was aborted, not the cancellation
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

// rejectsItem reports whether a worker's error rejects an item of the stream without naming the argument. The node then
// adds the argument, so that the error has the same details as a Go function's.
func rejectsItem(e *rpcerr.Error) bool {
	return e.Code == rpcerr.InvalidArgument && e.Details["item"] != nil && e.Details["argument"] == nil
}

// checkInput returns an error if an input stream already has a reader, or if the function does not take a stream at
// position. declared is nil if the function takes no stream. The node must check, because a worker that expects no
// stream would read the placeholder as null.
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

// Pull grants credit, in bytes, to the input stream of a call. It does nothing if the call has ended.
func (w *Worker) Pull(id string, credit int64) {
	if in := w.inputOf(id); in != nil {
		in.sender.Grant(id, credit)
	}
}

// FailInput fails a call because the node had to discard the worker's pull message. The function would otherwise wait
// for items forever.
func (w *Worker) FailInput(id string, e *rpcerr.Error) {
	if in := w.inputOf(id); in != nil {
		in.Abort(id, e)
	}
}

func (w *Worker) inputOf(id string) *input {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.calls[id].input
}

// pulled reports whether the worker has asked for an item. in may be nil.
func (in *input) pulled() bool { return in != nil && in.sender.Pulled() }

// WriteItem implements [rpc.InputWriter].
func (in *input) WriteItem(ctx context.Context, id string, n int64, item codec.Value) (cost int64, err error) {
	message, err := in.appendItem(wire.BufferFor(len(item.Bytes())), id, item)
	if err != nil {
		return 0, in.itemError(n, rpcerr.From(err))
	}
	defer link.Recycle(message)
	return wire.InputCost(len(message)), in.write(ctx, message)
}

// appendItem appends the message of an item. Its error is an *rpcerr.Error.
func (in *input) appendItem(dst []byte, id string, item codec.Value) ([]byte, error) {
	if in.param.Bytes && wire.IsCBORText(item) { // in JSON, the worker could not tell text from base64
		return dst, rpcerr.New(rpcerr.InvalidArgument, rpcerr.ExecutedYes, "want bytes, not text")
	}
	if wire.IsForGoOnly(item) {
		converted, err := protoscan.ForWorker(item)
		if err != nil {
			return dst, rpcerr.New(rpcerr.InvalidArgument, rpcerr.ExecutedYes, "cannot convert it for a worker: %v", err)
		}
		item = converted
	}
	w := in.worker
	canAttach := takesAttachments(w.link)
	attach := in.attach || (canAttach && wire.IsByteString(item))
	m := wire.InputMessage{U: id, Item: item, MaxBytes: w.messageLimit(), Attach: attach}
	message, err := wire.AppendInputMessage(dst, &m)
	notJSON := errors.Is(err, rpcerr.InvalidArgument) // JSON cannot represent some values, such as NaN
	if notJSON && !m.Attach && canAttach {
		m.Attach = true
		return wire.AppendInputMessage(dst, &m)
	}
	return message, err
}

// itemError returns e with the stream's argument position and the index n of the item that caused the error.
func (in *input) itemError(n int64, e *rpcerr.Error) *rpcerr.Error {
	if e.Code == rpcerr.InvalidArgument {
		e = rpcerr.New(e.Code, rpcerr.ExecutedYes, "invalid item %d of args[%d]: %s", n, in.param.Position, e.Message)
	}
	return e.WithDetail("argument", int64(in.param.Position)).WithDetail("item", n)
}

// WriteEnd implements [rpc.InputWriter].
func (in *input) WriteEnd(ctx context.Context, id string, items int64) {
	_ = in.write(ctx, wire.AppendInputEnd(nil, wire.InputEnd{U: id, Items: items})) // fails only if the call has ended
}

func (in *input) write(ctx context.Context, message []byte) error {
	o := link.SendOptions{Kind: in.worker.kindOf(message), Caller: in.caller, Stream: &in.stream}
	if in.worker.link.SendParts(ctx, [][]byte{message}, o, nil) != nil {
		return rpc.ErrNotSent
	}
	return nil
}

// Abort implements [rpc.InputWriter]. It cancels the attempt's context, so the worker is asked to stop just as if the
// caller had canceled. The call then fails with e.
func (in *input) Abort(_ string, e *rpcerr.Error) {
	in.failure.CompareAndSwap(nil, e)
	in.interrupt()
}

// Discard implements [rpc.InputWriter].
func (in *input) Discard() { in.worker.link.Discard(&in.stream) }
