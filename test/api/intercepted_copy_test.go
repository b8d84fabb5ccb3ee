package mpreg_test

import (
	"context"
	"iter"
	"slices"
	"sync"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// withHeader returns a copy of inv that has the header "shop".
func withHeader(inv *mpreg.Invocation, shop string) *mpreg.Invocation {
	own := *inv
	own.Headers = map[string]string{"shop": shop}
	return &own
}

// shopServer offers "shop", which returns that header, and "count", which streams 0, 1 and 2.
func shopServer(t *testing.T, opts ...mpreg.ServerOption) *mpreg.Server {
	s := nodetest.Serve(t, mpreg.Config{}, opts...)
	s.MustRegister("shop", func(ctx context.Context) string { return mpreg.InfoFromContext(ctx).Headers["shop"] })
	s.MustRegister("count", func() iter.Seq2[int, error] {
		return func(yield func(int, error) bool) { _ = yield(0, nil) && yield(1, nil) && yield(2, nil) }
	})
	return s
}

// doShop calls shop through Do.
func doShop(ctx context.Context, c *mpreg.Client) (string, error) {
	r := mpreg.NewRequest()
	shop := r.Add("shop")
	response, err := c.Do(ctx, r)
	if err != nil {
		return "", err
	}
	return mpreg.Get[string](response, shop)
}

// checkShop checks that every way to call the functions of shopServer works.
func checkShop(t *testing.T, c *mpreg.Client, want string) {
	t.Helper()
	check := func(how, got string, err error) {
		t.Helper()
		if got != want || err != nil {
			t.Errorf("%s: got %q, %v, want %q", how, got, err, want)
		}
	}
	got, err := mpreg.Call[string](t.Context(), c, "shop")
	check("Call", got, err)
	got, err = doShop(t.Context(), c)
	check("Do", got, err)
	var bound func(context.Context) (string, error)
	testkit.Must(t, mpreg.Bind(c, "shop", &bound))
	got, err = bound(t.Context())
	check("Bind", got, err)
	replies := 0
	for reply, err := range mpreg.CallAll[string](t.Context(), c, "shop") {
		replies++
		check("CallAll", reply.Value, err)
	}
	var items []int
	for item, err := range mpreg.Stream[int](t.Context(), c, "count") {
		testkit.Must(t, err)
		items = append(items, item)
	}
	if replies != 1 || !slices.Equal(items, []int{0, 1, 2}) {
		t.Errorf("%d replies and the items %v", replies, items)
	}
}

func TestInterceptorPassesCopy(t *testing.T) {
	once := func(next mpreg.Invoker) mpreg.Invoker {
		return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
			return next(ctx, withHeader(inv, "a"))
		}
	}
	retrying := func(next mpreg.Invoker) mpreg.Invoker {
		return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
			first := withHeader(inv, "lost")
			first.Node = "nowhere"
			if v, err := next(ctx, first); err == nil {
				return v, nil
			}
			return next(ctx, withHeader(inv, "a"))
		}
	}
	concurrent := func(next mpreg.Invoker) mpreg.Invoker {
		return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
			var values [2]mpreg.Value
			var errs [2]error
			var running sync.WaitGroup
			for i := range values {
				running.Go(func() { values[i], errs[i] = next(ctx, withHeader(inv, "a")) })
			}
			running.Wait()
			i := max(slices.Index(errs[:], nil), 0)
			return values[i], errs[i]
		}
	}
	s := shopServer(t)
	for name, interceptor := range map[string]mpreg.Interceptor{"once": once, "retrying": retrying, "concurrent": concurrent} {
		t.Run(name, func(t *testing.T) {
			checkShop(t, nodetest.Connect(t, s.URL(), mpreg.WithInterceptors(interceptor)), "a")
		})
	}
	t.Run("node", func(t *testing.T) { // Info describes the original call
		checkShop(t, nodetest.Connect(t, shopServer(t, mpreg.WithInterceptors(once)).URL()), "")
	})
}

// TestExtraRequestsKeepResponse: requests that an interceptor sends after the caller's do not replace
// its response.
func TestExtraRequestsKeepResponse(t *testing.T) {
	mirror := func(next mpreg.Invoker) mpreg.Invoker {
		return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
			v, err := next(ctx, inv)
			_, _ = next(ctx, withHeader(inv, "mirror"))
			return v, err
		}
	}
	audit := func(next mpreg.Invoker) mpreg.Invoker {
		return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
			v, err := next(ctx, withHeader(inv, "a"))
			extra := withHeader(inv, "audit")
			extra.Request = mpreg.NewRequest()
			extra.Request.Add("shop")
			_, _ = next(ctx, extra)
			return v, err
		}
	}
	s := shopServer(t)
	for want, interceptor := range map[string]mpreg.Interceptor{"": mirror, "a": audit} {
		c := nodetest.Connect(t, s.URL(), mpreg.WithInterceptors(interceptor))
		if got, err := doShop(t.Context(), c); got != want || err != nil {
			t.Errorf("got %q, %v, want %q", got, err, want)
		}
	}
}
