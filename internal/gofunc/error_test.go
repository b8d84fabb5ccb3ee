package gofunc_test

import (
	"context"
	"errors"
	"iter"
	"reflect"
	"testing"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/gofunc"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

var errCoded = rpcerr.New(rpcerr.InvalidArgument, rpcerr.ExecutedMaybe, "coded")

// failingCaller rejects every stream item with errCoded.
type failingCaller struct{ caller }

func (*failingCaller) Opened()                                 {}
func (*failingCaller) TakesItems() bool                        { return true }
func (*failingCaller) FromExact() bool                         { return false }
func (*failingCaller) TakesPatch() bool                        { return false }
func (*failingCaller) Emit(context.Context, codec.Value) error { return errCoded }

// All three errors have the same type inside, so only the wrapper tells whose they are.
func TestCallReportsTheOriginOfAnError(t *testing.T) {
	call := func(fn any, args ...codec.Value) error {
		f, err := gofunc.New(fn, reflect.TypeFor[kwargs](), gofunc.WithValidator(func(any) error { return errCoded }))
		if err != nil {
			t.Fatal(err)
		}
		_, err = f.Call(t.Context(), args, nil, new(failingCaller))
		return err
	}

	err := call(func() error { return errCoded })
	if _, ok := err.(*gofunc.Failure); !ok {
		t.Errorf("the function's error is a %T", err)
	}

	err = call(func() iter.Seq2[int, error] {
		return func(yield func(int, error) bool) { yield(1, nil) }
	})
	if err != error(errCoded) {
		t.Errorf("the error of Emit is a %T", err)
	}

	err = call(func(options) {}, codec.Raw(codec.JSON{}, []byte("{}")))
	invalid, ok := err.(*gofunc.ValueError)
	if !ok || !errors.Is(invalid.Err.Cause, errCoded) {
		t.Fatalf("the validator's error is a %T: %v", err, err)
	}
	if want := "invalid args[0]: " + errCoded.Error(); invalid.Err.Message != want {
		t.Errorf("got %q, want %q", invalid.Err.Message, want)
	}
}
