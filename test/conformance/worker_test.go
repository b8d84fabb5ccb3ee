package conformance_test

import (
	"context"
	"encoding/json"
	"errors"
	"reflect"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

// A jsonWorker serves the functions over the JSON protocol, as a program in another language does.
type jsonWorker struct {
	socket    *socket
	functions map[string]function
	calls     sync.Map // call ID -> *workerCall
	running   sync.WaitGroup
}

// A workerCall is a call in progress. The function's context carries it.
type workerCall struct {
	message
	cancel context.CancelFunc
	acked  chan struct{} // signaled when the credit has grown
	input  *download     // nil unless an argument is an input stream

	itemCredit, byteCredit atomic.Int64
}

func (c *workerCall) addCredit(items, bytes int) {
	c.itemCredit.Add(int64(items))
	c.byteCredit.Add(int64(bytes))
	select {
	case c.acked <- struct{}{}:
	default:
	}
}

// awaitCredit waits until an item may be sent.
func (c *workerCall) awaitCredit(ctx context.Context) error {
	for c.itemCredit.Load() <= 0 || c.WindowBytes > 0 && c.byteCredit.Load() <= 0 {
		select {
		case <-c.acked:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return ctx.Err()
}

type workerCallKey struct{}

func startWorker(t *testing.T, e endpoint, probes *probes) *jsonWorker {
	w := new(jsonWorker)
	w.functions = functions(w, probes)
	w.socket = dialSocket(t, e, w.handle)
	w.running.Go(func() {
		<-w.socket.closed
		for _, call := range w.calls.Range {
			call.(*workerCall).cancel()
		}
	})
	t.Cleanup(func() {
		w.socket.close()
		w.running.Wait()
	})
	var offers []any
	for name, f := range w.functions {
		offer := map[string]any{"fun": name, "idempotent": f.idempotent, "sharded": f.sharded, "max_concurrent": f.maxConcurrent}
		if f.locs != nil {
			offer["locs"] = f.locs
		}
		if position := inputPosition(f.fn); position >= 0 {
			offer["input"] = map[string]any{"position": position}
		}
		offers = append(offers, offer)
	}
	w.announce(t, map[string]any{"what": "HELLO", "offers": offers, "adaptive_window": w.socket.countsBytes})
	return w
}

func (w *jsonWorker) announce(t *testing.T, notice map[string]any) {
	m, err := w.socket.roundTrip(t.Context(), message{Role: "server", Server: notice}, request{})
	testkit.Must(t, err)
	if m.Err != nil {
		t.Fatalf("%s was rejected: %s", notice["what"], m.Err.Message)
	}
}

// handle runs on the socket's read loop.
func (w *jsonWorker) handle(m message) {
	if m.Role == "internal-rpc" {
		w.start(m)
		return
	}
	call, ok := w.calls.Load(m.U)
	switch {
	case ok && m.Role == "cancel":
		call.(*workerCall).cancel()
	case ok && m.Role == "ack":
		call.(*workerCall).addCredit(m.N, m.Bytes)
	case ok && (m.Role == "input" || m.Role == "input-end"):
		call.(*workerCall).input.messages <- m
	}
}

func (w *jsonWorker) start(m message) {
	call := &workerCall{message: m, acked: make(chan struct{}, 1)}
	call.addCredit(m.Window, m.WindowBytes)
	if m.Input != nil {
		call.input = newDownload(w.socket, m)
	}
	ctx := context.WithValue(context.Background(), workerCallKey{}, call)
	if m.TimeoutMS > 0 {
		ctx, call.cancel = context.WithTimeout(ctx, time.Duration(m.TimeoutMS*float64(time.Millisecond)))
	} else {
		ctx, call.cancel = context.WithCancel(ctx)
	}
	w.calls.Store(m.U, call)
	w.running.Go(func() {
		defer w.calls.Delete(m.U)
		defer call.cancel()
		answer := w.run(ctx, call)
		if call.input != nil && call.input.failure != nil { // even if the function ignored it
			answer = errorAnswer(call.input.failure)
		}
		if ctx.Err() == nil { // otherwise the node responds to the caller by itself
			answer.Role, answer.U = "internal-answer", m.U
			w.socket.write(answer)
		}
	})
}

// run calls the function and returns the final answer.
func (w *jsonWorker) run(ctx context.Context, call *workerCall) (answer message) {
	defer func() {
		if recover() != nil {
			answer = errorAnswer(mpreg.Errorf(mpreg.Internal, "the function panicked"))
		}
	}()
	result, err := invoke(ctx, w.functions[call.Command].fn, call.message)
	if errors.Is(err, errArguments) {
		return message{Executed: "no", Err: &failure{Code: mpreg.InvalidArgument, Message: err.Error()}}
	}
	if err != nil {
		return errorAnswer(err)
	}
	items, isStream := result.(stream)
	if !isStream {
		return message{Answer: encode(result)}
	}
	list, sent := []any{}, 0
	for item, err := range items {
		if err != nil {
			return errorAnswer(err)
		}
		if !call.Stream {
			list = append(list, item)
			continue
		}
		if err := call.awaitCredit(ctx); err != nil {
			return errorAnswer(err)
		}
		size := w.socket.write(message{Role: "internal-answer", U: call.U, Item: encode(item)})
		call.itemCredit.Add(-1)
		call.byteCredit.Add(-int64(size))
		sent++
	}
	if call.Stream {
		return message{Items: &sent}
	}
	return message{Answer: encode(list)}
}

var errArguments = errors.New("the arguments do not fit")

// invoke decodes the arguments and calls fn. Keyword arguments fill the next parameter, and more the remaining ones.
func invoke(ctx context.Context, fn any, call message, more ...any) (any, error) {
	f, args := reflect.ValueOf(fn), call.Args
	if len(call.Kwargs) > 0 {
		args = append(args, encode(call.Kwargs))
	}
	if f.Type().NumIn() != 1+len(args)+len(more) {
		return nil, errArguments
	}
	in := []reflect.Value{reflect.ValueOf(ctx)}
	for i, arg := range args {
		param, err := decodeArgument(ctx, arg, f.Type().In(i+1))
		if err != nil {
			return nil, errors.Join(errArguments, err)
		}
		in = append(in, param)
	}
	for _, arg := range more {
		in = append(in, reflect.ValueOf(arg))
	}
	out := f.Call(in)
	err, _ := reflect.TypeAssert[error](out[1])
	return out[0].Interface(), err
}

// decodeArgument returns the value for a parameter of type t.
func decodeArgument(ctx context.Context, arg json.RawMessage, t reflect.Type) (reflect.Value, error) {
	if t != reflect.TypeFor[parts]() {
		param := reflect.New(t)
		return param.Elem(), json.Unmarshal(arg, param.Interface())
	}
	if call := ctx.Value(workerCallKey{}).(*workerCall); call.input != nil {
		return reflect.ValueOf(call.input.parts(ctx)), nil
	}
	list, err := listedParts(arg)
	return reflect.ValueOf(list), err
}

func errorAnswer(err error) message {
	if e, ok := errors.AsType[*mpreg.Error](err); ok {
		return message{Err: &failure{e.Code, e.Message, e.Details}}
	}
	return message{Err: &failure{Code: mpreg.Failed, Message: err.Error()}}
}

func (w *jsonWorker) info(ctx context.Context) callInfo {
	call := ctx.Value(workerCallKey{}).(*workerCall)
	return callInfo{
		Function: call.Command, Caller: call.Caller.Name, Sender: call.Sender, Headers: call.Headers, Locs: call.Locs, Shard: call.Shard,
	}
}

// call ignores the cancellation of ctx, because the node must end the nested call by itself.
func (w *jsonWorker) call(ctx context.Context, fun, key string) (any, error) {
	id := ctx.Value(workerCallKey{}).(*workerCall).U
	resp := w.socket.send(context.WithoutCancel(ctx), call(fun, key), id)
	if resp.Err != nil {
		return nil, &mpreg.Error{Code: resp.Err.Code, Message: resp.Err.Message, Details: resp.Err.Details}
	}
	return resp.Results[fun], nil
}

func (w *jsonWorker) drain(t *testing.T) { w.announce(t, map[string]any{"what": "GOODBYE"}) }

func (w *jsonWorker) crash() { w.socket.close() }
