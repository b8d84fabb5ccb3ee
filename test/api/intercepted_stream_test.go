package mpreg_test

import (
	"context"
	"errors"
	"iter"
	"slices"
	"strings"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// TestInterceptorsOfStreams: interceptors that answer, try again or fall back do for streams what they
// do for calls, on a client and on a node. No item comes twice, and none is missing without an error.
func TestInterceptorsOfStreams(t *testing.T) {
	retry := func(next mpreg.Invoker) mpreg.Invoker {
		return func(ctx context.Context, inv *mpreg.Invocation) (v mpreg.Value, err error) {
			for range 3 {
				if v, err = next(ctx, inv); err == nil {
					break
				}
			}
			return v, err
		}
	}
	answer := func(mpreg.Invoker) mpreg.Invoker {
		return func(context.Context, *mpreg.Invocation) (mpreg.Value, error) { return codec.Encode(nil, 49) }
	}
	fallBack := func(next mpreg.Invoker) mpreg.Invoker {
		return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
			if v, err := next(ctx, inv); err == nil {
				return v, nil
			}
			return codec.Encode(nil, 49)
		}
	}
	for _, row := range []struct {
		name        string
		interceptor mpreg.Interceptor
		items, runs int // how many items come before the function fails, and how often it fails
		want        []int
		fails       bool
	}{
		{"answer", answer, 2, 0, []int{49}, false},
		{"retry before an item", retry, 0, 2, []int{0, 1}, false},
		{"retry after an item", retry, 1, 1, []int{0}, true},
		{"retry in vain", retry, 0, 3, nil, true},
		{"fall back before an item", fallBack, 0, 1, []int{49}, false},
		{"fall back after an item", fallBack, 1, 1, []int{0}, true},
		{"nothing to fall back from", fallBack, 0, 0, []int{0, 1}, false},
	} {
		for _, where := range []string{"client", "node"} {
			t.Run(row.name+"/"+where, func(t *testing.T) {
				var ofNode []mpreg.ServerOption
				var ofClient []mpreg.ClientOption
				if where == "node" {
					ofNode = append(ofNode, mpreg.WithInterceptors(row.interceptor))
				} else {
					ofClient = append(ofClient, mpreg.WithInterceptors(row.interceptor))
				}
				s := nodetest.Serve(t, mpreg.Config{}, ofNode...)
				runs := 0
				testkit.Must(t, s.Register("f", func() iter.Seq2[int, error] {
					return func(yield func(int, error) bool) {
						runs++
						for i := range 2 {
							if runs <= row.runs && i == row.items {
								yield(0, errors.New("the database went away"))
								return
							}
							if !yield(i, nil) {
								return
							}
						}
					}
				}))
				var got []int
				var failure error
				for n, err := range mpreg.Stream[int](t.Context(), nodetest.Connect(t, s.URL(), ofClient...), "f") {
					if failure = err; err == nil {
						got = append(got, n)
					}
				}
				if !slices.Equal(got, row.want) || (failure != nil) != row.fails ||
					row.fails && !strings.Contains(failure.Error(), "the database went away") {
					t.Errorf("got %v, %v, want %v", got, failure, row.want)
				}
			})
		}
	}
}

// TestInvocationDescribesCall: an interceptor of a client sees whether a call is a stream, and which
// node has to run it, and can send it to another node.
func TestInvocationDescribesCall(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{Name: "here"})
	var seen []string
	c := nodetest.Connect(t, s.URL(), mpreg.WithInterceptors(func(next mpreg.Invoker) mpreg.Invoker {
		return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
			kind := "call"
			if inv.Stream {
				kind = "stream"
			}
			seen = append(seen, kind+" "+inv.Node)
			inv.Node = strings.Replace(inv.Node, "gone", "here", 1)
			return next(ctx, inv)
		}
	}))
	_, err := c.Call(t.Context(), "echo", 1)
	testkit.Must(t, err)
	_, err = c.With(mpreg.OnNode("gone")).Call(t.Context(), "echo", 1)
	testkit.Must(t, err)
	for _, err := range c.Stream(t.Context(), "echo", 1) {
		testkit.Must(t, err)
	}
	r := mpreg.NewRequest()
	r.Add("echo", 1)
	_, err = c.With(mpreg.OnNode("gone")).Do(t.Context(), r)
	testkit.Must(t, err)
	if want := []string{"call ", "call gone", "stream ", "call gone"}; !slices.Equal(seen, want) {
		t.Errorf("seen %q, want %q", seen, want)
	}
}
