package mpreg_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// TestErrorsReturnedInOtherWays checks all ways in which a Go function can return an
// error: each of them works, or Register refuses the function.
func TestErrorsReturnedInOtherWays(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	if err := s.Register("concrete", func() *mpreg.Error { return nil }); err == nil || !strings.Contains(err.Error(), "declare the return type as error") {
		t.Errorf("a concrete error type: %v", err)
	}
	var none *mpreg.Error
	for name, err := range map[string]error{
		"code": mpreg.Code(2001), "wrapped": fmt.Errorf("no paper: %w", mpreg.Code(2001)), "zero": mpreg.Errorf(0, "odd"),
		"empty": &mpreg.Error{Code: 2002}, "nil": none,
	} {
		testkit.Must(t, s.Register(name, func() error { return err }))
	}
	for name, row := range map[string]struct {
		code mpreg.Code
		says string
	}{
		"code": {2001, "mpreg: code 2001: no error message ("}, "wrapped": {2001, "no paper"}, "zero": {mpreg.Failed, "odd"},
		"empty": {2002, "mpreg: code 2002: no error message ("}, "nil": {mpreg.Failed, "nil *mpreg.Error"},
	} {
		for way, c := range map[string]*mpreg.Client{"socket": nodetest.Connect(t, s.URL()), "node": s.Client()} {
			if _, err := c.Call(t.Context(), name); !errors.Is(err, row.code) || !strings.Contains(err.Error(), row.says) {
				t.Errorf("%s, %s: got %v; want %v and the text %v", way, name, err, row.code, row.says)
			}
		}
	}
}

// explosiveError is an error whose Error method panics.
type explosiveError struct{}

func (explosiveError) Error() string { panic("boom") }

// explosiveChain is an error whose Unwrap method panics.
type explosiveChain struct{ error }

func (explosiveChain) Unwrap() error { panic("boom") }

// TestErrorsThatPanic checks that a node survives errors whose methods panic, whether a
// function or an interceptor returns them: errors are code of the application.
func TestErrorsThatPanic(t *testing.T) {
	var none *mpreg.Error
	failures := map[string]error{
		"error": explosiveError{}, "chain": explosiveChain{io.EOF}, "joined": errors.Join(io.EOF, explosiveError{}), "nil": none,
	}
	failing := func(next mpreg.Invoker) mpreg.Invoker {
		return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
			v, err := next(ctx, inv)
			if name, ok := strings.CutPrefix(inv.Function, "interceptor of "); ok {
				return v, failures[name]
			}
			return v, err
		}
	}
	s := nodetest.Serve(t, mpreg.Config{}, mpreg.WithInterceptors(failing))
	client := nodetest.Connect(t, s.URL())
	for name, failure := range failures {
		want := mpreg.Internal
		if failure == error(none) {
			want = mpreg.Failed
		}
		testkit.Must(t, s.Register(name, func() error { return failure }))
		testkit.Must(t, s.Register("interceptor of "+name, func() {}))
		for _, fn := range []string{name, "interceptor of " + name} {
			if _, err := client.Call(t.Context(), fn); !errors.Is(err, want) || nodetest.AsError(t, err).Executed != mpreg.ExecutedYes {
				t.Errorf("%s: got %v, want %v, executed", fn, err, want)
			}
		}
	}
	if got, err := mpreg.Call[int](t.Context(), client, "echo", 1); err != nil || got != 1 {
		t.Errorf("after it: %v, %v", got, err)
	}
}

// TestUnencodableDetails checks that an error is sent even if one of its details can't be
// encoded.
func TestUnencodableDetails(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	testkit.Must(t, s.Register("f", func() error {
		e := mpreg.Errorf(2002, "odd")
		e.Details = map[string]any{"c": make(chan int)}
		return e
	}))
	_, err := nodetest.Connect(t, s.URL()).Call(t.Context(), "f")
	if !errors.Is(err, mpreg.Code(2002)) || !strings.Contains(err.Error(), "odd") {
		t.Errorf("got %v", err)
	}
}

// explosive is a detail that panics when it is encoded.
type explosive struct{}

func (explosive) MarshalJSON() ([]byte, error) { panic("boom") }

// TestMarshalersThatPanic checks that a node survives values whose marshaling methods panic.
func TestMarshalersThatPanic(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	testkit.Must(t, s.Register("detail", func() error {
		e := mpreg.Errorf(2002, "odd")
		e.Details = map[string]any{"x": explosive{}, "y": 1}
		return e
	}))
	testkit.Must(t, s.Register("result", func() any { return explosive{} }))
	c := nodetest.Connect(t, s.URL())
	_, err := c.Call(t.Context(), "detail")
	var e *mpreg.Error
	if !errors.As(err, &e) || e.Code != 2002 || e.Details["y"] != int64(1) || e.Function != "detail" {
		t.Errorf("detail: %v", err)
	}
	if _, err := c.Call(t.Context(), "result"); !errors.Is(err, mpreg.Internal) {
		t.Errorf("result: %v", err)
	}
	if got, err := mpreg.Call[int](t.Context(), c, "echo", 1); err != nil || got != 1 {
		t.Errorf("after it: %v, %v", got, err)
	}
}
