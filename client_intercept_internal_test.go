package mpreg

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg/internal/testkit"
)

// TestClientBeforeOptions uses a server that is configured only when it starts, as the default server is.
func TestClientBeforeOptions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer()
		canceled, cancel := context.WithCancel(t.Context())
		cancel()
		if _, err := s.Client().Call(canceled, "echo", 1); !errors.Is(err, Canceled) {
			t.Errorf("a canceled call: got %v", err)
		}
		waiting := s.Client().With(WaitForRoute())
		r := NewRequest()
		r.Add("echo", make(chan int))
		if _, err := waiting.Do(t.Context(), r); !errors.Is(err, InvalidArgument) {
			t.Errorf("an invalid graph: got %v", err)
		}

		result := testkit.Later(func() (Value, error) { return waiting.Call(t.Context(), "echo", 1) })
		synctest.Wait()
		deny := func(Invoker) Invoker {
			return func(context.Context, *Invocation) (Value, error) { return Value{}, PermissionDenied }
		}
		testkit.Must(t, s.configure(Config{}, []ServerOption{Intercept(deny), WithMount("ws://127.0.0.1:1"), WithLogger(testkit.Quiet)}))
		served := make(chan error)
		go func() { served <- s.Serve(t.Context()) }()
		t.Cleanup(func() { testkit.Must(t, <-served) })
		if got := <-result; !errors.Is(got.Err, PermissionDenied) {
			t.Errorf("a call that waited has bypassed the interceptor: %v", got)
		}
	})
}
