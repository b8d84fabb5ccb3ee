package conformance_test

import (
	"context"
	"encoding/json"
	"io"
	"iter"
	"os/exec"
	"sync"

	"github.com/mpreg/mpreg"
)

// This file adapts input streams to each caller. Their goroutines end with the producer, at the latest when
// the scenario has returned.

// input converts the items of a stream to the caller's codec.
func (g goCaller) input(items iter.Seq2[json.RawMessage, error]) iter.Seq2[mpreg.Value, error] {
	return func(yield func(mpreg.Value, error) bool) {
		items(func(item json.RawMessage, err error) bool {
			if err != nil {
				return yield(mpreg.Value{}, err)
			}
			return yield(g.value(item), nil)
		})
	}
}

// writeLines writes one item per line.
func writeLines(w io.Writer, items iter.Seq2[json.RawMessage, error]) error {
	for item, err := range items {
		if err == nil {
			_, err = w.Write(append(item, '\n'))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// An inputBody is an HTTP request body that starts its producer at the first read.
type inputBody struct {
	*io.PipeReader
	start func()
}

func newInputBody(ctx context.Context, items iter.Seq2[json.RawMessage, error]) inputBody {
	r, w := io.Pipe()
	context.AfterFunc(ctx, func() { w.CloseWithError(ctx.Err()) })
	return inputBody{r, sync.OnceFunc(func() {
		go func() { w.CloseWithError(writeLines(w, items)) }()
	})}
}

func (b inputBody) Read(p []byte) (int, error) {
	b.start()
	return b.PipeReader.Read(p)
}

// feedProcess writes the items to the standard input of a process. A pipe cannot carry an error, so a
// failure becomes a malformed line.
func feedProcess(process *exec.Cmd, items iter.Seq2[json.RawMessage, error]) error {
	process.Stdin = nil
	stdin, err := process.StdinPipe()
	if err != nil {
		return err
	}
	go func() {
		defer stdin.Close()
		if writeLines(stdin, items) != nil {
			_, _ = io.WriteString(stdin, "{\n")
		}
	}()
	return nil
}

// A scriptInput feeds the generator that a script passes to its SDK. That invokes "next" for each item, which starts the
// producer, and "closed" when it ends, which stops it.
type scriptInput struct {
	open    context.Context
	close   context.CancelFunc
	start   func()
	demand  chan struct{}
	replies chan scriptItem
}

// A scriptItem is the reply to the operation "next". The zero value is the end of the stream.
type scriptItem struct {
	Item  json.RawMessage `json:"item,omitempty"`
	Error string          `json:"error,omitempty"`
}

func newScriptInput(ctx context.Context, items iter.Seq2[json.RawMessage, error]) *scriptInput {
	in := &scriptInput{demand: make(chan struct{}, 1), replies: make(chan scriptItem, 1)}
	in.open, in.close = context.WithCancel(ctx)
	in.start = sync.OnceFunc(func() { go in.produce(items) })
	return in
}

func (in *scriptInput) next() scriptItem {
	in.start()
	in.demand <- struct{}{}
	select {
	case reply := <-in.replies:
		return reply
	case <-in.open.Done():
		return scriptItem{Error: "the input is closed"}
	}
}

func (in *scriptInput) produce(items iter.Seq2[json.RawMessage, error]) {
	<-in.demand
	for item, err := range items {
		if err != nil {
			in.replies <- scriptItem{Error: err.Error()}
			return
		}
		in.replies <- scriptItem{Item: item}
		select {
		case <-in.demand:
		case <-in.open.Done():
			return
		}
	}
	in.replies <- scriptItem{}
}
