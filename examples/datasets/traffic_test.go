package main

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/mpreg/mpreg"
)

// alone starts a single node that stops when the test ends.
func alone(t *testing.T) *mpreg.Server {
	t.Helper()
	node, stop, err := start(t.Context(), "alone")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := stop(); err != nil {
			t.Error(err)
		}
	})
	return node
}

// A failed call or wrong prediction stops the traffic and is reported.
func TestTrafficFails(t *testing.T) {
	line := newModel("line", []row{{0, 0}, {1, 1}})
	for name, test := range map[string]struct {
		registered *Model // registered under line's loc
		want       string
	}{
		"no provider": {nil, `call through alone: mpreg: unavailable: `},
		"wrong value": {&Model{name: "line", intercept: 1, slope: 1}, `call through alone: predict(0) = {Value:1 Model:line Node:alone}, want 0 from model line`},
		"wrong model": {&Model{name: "other", slope: 1}, `call through alone: predict(0) = {Value:0 Model:other Node:alone}, want 0 from model line`},
	} {
		t.Run(name, func(t *testing.T) {
			node := alone(t)
			if test.registered != nil {
				if err := node.Register("predict", test.registered.Predict, line.name); err != nil {
					t.Fatal(err)
				}
			}
			calls, ctx := begin(t.Context(), []*mpreg.Server{node}, []*Model{line})
			waited := calls.await(ctx, line, node)
			err := calls.end()
			if err == nil || !strings.HasPrefix(err.Error(), test.want) || !errors.Is(waited, err) {
				t.Errorf("end returned %v, await %v; want both %s", err, waited, test.want)
			}
		})
	}
}

func TestTrafficCounts(t *testing.T) {
	node, line := alone(t), newModel("line", []row{{0, 0}, {1, 1}})
	if err := provide(node, line); err != nil {
		t.Fatal(err)
	}
	calls, ctx := begin(t.Context(), []*mpreg.Server{node}, []*Model{line, line})
	err := errors.Join(calls.await(ctx, line, node), calls.end())
	if n := calls.answered[kind{"line", "alone", "alone"}]; err != nil || n < enough || len(calls.answered) != 1 {
		t.Errorf("error %v, %d responses of %d kinds; want at least %d of 1 kind", err, n, len(calls.answered), enough)
	}
}

// A model can't be moved from a node that does not have it.
func TestMoveFails(t *testing.T) {
	node, line := alone(t), newModel("line", []row{{0, 0}, {1, 1}})
	if err := provide(node, line); err != nil {
		t.Fatal(err)
	}
	if err := move(t.Context(), line, node, node); err == nil || !strings.Contains(err.Error(), "already registered") {
		t.Errorf("to where it is: error %v", err)
	}
	other := alone(t)
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	if err := move(canceled, newModel("new", line.rows), other, node); !errors.Is(err, context.Canceled) {
		t.Errorf("from a node that does not know the other: error %v", err)
	}
}
