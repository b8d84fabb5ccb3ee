package mpreg_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/mpregtest"
)

// runningSums yields the sum after each item of its input, and returns the total.
func runningSums(_ context.Context, args []any, yield func(any) bool) (any, error) {
	sum, next := args[0].(int), args[1].(func(any) (any, error))
	for {
		item, err := next(nil)
		switch {
		case err == io.EOF:
			return sum, nil
		case err != nil:
			return nil, err
		case item == 13:
			panic("unlucky")
		case item == 0:
			return nil, mpreg.Errorf(2001, "zero")
		}
		sum += item.(int)
		yield(sum)
	}
}

func TestDynamic(t *testing.T) {
	type input = iter.Seq2[int, error]
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 2, mpregtest.Setup(func(i int, s *mpreg.Server) error {
			if i == 1 {
				s.MustRegister("total", mpreg.Dynamic(reflect.TypeFor[func(int, input) int](), runningSums))
				s.MustRegister("sums", mpreg.Dynamic(reflect.TypeFor[func(int, input) input](), runningSums))
				s.MustRegister("typed", func(int, input) input { return nil })
			}
			return nil
		}))
		client := c.Node(0).Client()
		stream := func(fn string, args ...any) (items []int, err error) {
			for item, err := range mpreg.Stream[int](t.Context(), client, fn, args...) {
				if err != nil {
					return items, err
				}
				items = append(items, item)
			}
			return items, nil
		}
		for fn, want := range map[string]string{"total": "13 [11 13 13]", "sums": "[11,13] [11 13]"} {
			v, err := client.Call(t.Context(), fn, 10, []int{1, 2})
			items, streamErr := stream(fn, 10, slices.Values([]int{1, 2}))
			if got := fmt.Sprint(v, items); got != want || err != nil || streamErr != nil {
				t.Errorf("%s: got %s, %v, %v; want %s", fn, got, err, streamErr, want)
			}
			for item, code := range map[any]mpreg.Code{13: mpreg.Internal, 0: 2001, "x": mpreg.InvalidArgument} {
				_, err := client.Call(t.Context(), fn, 10, []any{item})
				_, streamErr := stream(fn, 10, []any{item})
				if !errors.Is(err, code) || !errors.Is(streamErr, code) {
					t.Errorf("%s with %v: got %v and %v, want %v", fn, item, err, streamErr, code)
				}
			}
		}
		got, want := c.Node(1).Server().Describe("sums")[0], c.Node(1).Server().Describe("typed")[0]
		if got.Name = want.Name; !reflect.DeepEqual(got, want) {
			t.Errorf("got the description %+v, want %+v", got, want)
		}
	})
}

func TestInvalidDynamic(t *testing.T) {
	for want, f := range map[string]*mpreg.Function{
		"got <nil>":       mpreg.Dynamic(nil, runningSums),
		"got int":         mpreg.Dynamic(reflect.TypeFor[int](), runningSums),
		"function is nil": mpreg.Dynamic(reflect.TypeFor[func()](), nil),
		"chan int":        mpreg.Dynamic(reflect.TypeFor[func(chan int)](), runningSums),
	} {
		if err := new(mpreg.Registry).Register("f", f); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func TestReservedHeadersDoNotPropagate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		headers := func(ctx context.Context) string { return fmt.Sprint(mpreg.InfoFromContext(ctx).Headers) }
		c := mpregtest.NewCluster(t, 1, mpregtest.Setup(func(_ int, s *mpreg.Server) error {
			s.MustRegister("inner", headers)
			return s.Register("outer", func(ctx context.Context) (string, error) {
				inner, err := mpreg.Call[string](ctx, mpreg.FromContext(ctx), "inner")
				return headers(ctx) + inner, err
			})
		}))
		got, err := mpreg.Call[string](t.Context(), c.Client(mpreg.Header("mpreg.call.a", "1"), mpreg.Header("mpreg.b", "2")), "outer")
		if want := "map[mpreg.b:2 mpreg.call.a:1]map[mpreg.b:2]"; got != want {
			t.Errorf("got %s, %v; want %s", got, err, want)
		}
	})
}

func TestNotFoundTellsLostFunctions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 2, mpregtest.Setup(func(i int, s *mpreg.Server) error { return s.Register(fmt.Sprint("f", i), func() {}) }))
		c.Node(1).Kill()
		c.WaitConverged()
		for fn, want := range map[string]any{"f1": true, "f2": nil} {
			_, err := c.Node(0).Client().Call(t.Context(), fn)
			if e, ok := errors.AsType[*mpreg.Error](err); !ok || e.Code != mpreg.Unavailable || e.Details["lost"] != want {
				t.Errorf("%s: got %#v, want lost=%v", fn, err, want)
			}
		}
	})
}
