package mpreg

import (
	"context"
	"errors"
	"io"
	"iter"
	"sync/atomic"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/gofunc"
	"github.com/mpreg/mpreg/internal/wire"
	"github.com/mpreg/mpreg/internal/wire/chunk"
)

// Input returns the contents of r as an input stream, for a function's parameter of type
// [io.Reader]:
//
//	n, err := mpreg.Call[int64](ctx, client, "upload", "report.pdf", mpreg.Input(file))
//
// See [Client.Call] for the rules of input streams. The sequence reuses its buffer, so a chunk is valid
// only until the next one. Input does not close r. A nil r is empty.
func Input(r io.Reader) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		if r == nil {
			return
		}
		buf := make([]byte, chunk.Size)
		for {
			n, err := r.Read(buf)
			if n > 0 && !yield(buf[:n:n], nil) || err == io.EOF {
				return
			}
			if err != nil {
				yield(nil, err)
				return
			}
		}
	}
}

// callInput is the input stream of a call.
type callInput struct {
	*wire.Input
	producer *gofunc.Producer
	last     atomic.Pointer[error] // of the latest failed attempt
}

// newCallInput returns the input stream for an argument that is an iterator.
func newCallInput(ctx context.Context, seq any, c codec.Codec) *callInput {
	producer := gofunc.NewProducer(ctx, seq, c)
	return &callInput{Input: wire.NewInput(producer), producer: producer}
}

// stop ends the stream after its call. in may be nil.
func (in *callInput) stop() {
	if in != nil {
		in.producer.Stop()
	}
}

// finish returns the error of an attempt that ended with err. If the iterator failed, that is the
// cause: how the function reacted is only a consequence.
func (in *callInput) finish(ctx context.Context, err error) error {
	if failure := in.producer.Err(); failure != nil && err != nil && ctx.Err() == nil {
		e := exportCopy(failure)
		e.cause = failure.Cause // the caller's own error, which exporting hides if it is registered
		err = e
	}
	if err != nil {
		in.last.Store(&err)
	}
	return err
}

// retryError returns the error for an interceptor that retries the call after an item was read.
func (in *callInput) retryError() error {
	if last := in.last.Load(); last != nil {
		return *last
	}
	return exportError(wire.ErrInputClaimed())
}

var (
	errSecondInput    = errors.New("a call can have only one input stream")
	errMisplacedInput = errors.New("an input stream must be a positional argument of a single call; " +
		"in a call graph, as a keyword argument or with CallAll, pass a slice")
)

// explainArgument replaces the encoding error of an argument that is a common mistake.
func explainArgument(arg any, err error) error {
	if misplaced := findOption(arg); misplaced != nil {
		return misplaced
	}
	if _, ok := arg.(io.Reader); ok {
		return errors.New("it is an io.Reader; to stream its contents, wrap it in mpreg.Input")
	}
	if gofunc.IsIterator(arg) {
		return errMisplacedInput
	}
	return err
}
