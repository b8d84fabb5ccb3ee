package mpreg_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// asked notes what an authorizer is asked, and refuses all that is at the loc "payroll".
type asked struct {
	mu    sync.Mutex
	calls []string
}

func (a *asked) authorize(_ context.Context, call *mpreg.Invocation) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.calls = append(a.calls, fmt.Sprint(call.Function, call.OfferLocs))
	if slices.Contains(call.OfferLocs, "payroll") || call.Function == "secret" {
		return fmt.Errorf("%s is not for this caller", call.Function)
	}
	return nil
}

func (a *asked) take() []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	calls := a.calls
	a.calls = nil
	return calls
}

// TestAuthorizerSeesRegistration: an authorizer sees where the call runs, also if the caller names no
// loc, and a function has one name.
func TestAuthorizerSeesRegistration(t *testing.T) {
	var a asked
	s := nodetest.Serve(t, mpreg.Config{Resources: []string{"eu"}}, mpreg.WithAuthorizer(a.authorize))
	testkit.Must(t, errors.Join(s.Register("rows", func() string { return "salaries" }, "payroll"), s.Register("f", func() {}, "gpu")))
	c := nodetest.Connect(t, s.URL())
	for _, locs := range [][]string{nil, {"payroll"}, {"eu"}} {
		if _, err := c.With(mpreg.At(locs...)).Call(t.Context(), "rows"); !errors.Is(err, mpreg.PermissionDenied) {
			t.Errorf("rows at %q: %v", locs, err)
		}
	}
	for _, function := range []string{"f", "list_peers", "mpreg.peers"} {
		if _, err := c.Call(t.Context(), function); err != nil {
			t.Errorf("%s: %v", function, err)
		}
	}
	want := []string{"rows[eu payroll]", "rows[eu payroll]", "rows[eu payroll]", "f[eu gpu]", "mpreg.peers[eu]", "mpreg.peers[eu]"}
	if got := a.take(); !slices.Equal(got, want) {
		t.Errorf("asked about %q, want %q", got, want)
	}
}

// TestEntryAuthorizer: a gateway guards the functions of the nodes behind it. A call runs at the
// offer that was allowed, though the other node has another one that fits as well.
func TestEntryAuthorizer(t *testing.T) {
	var a asked
	gateway := nodetest.Serve(t, mpreg.Config{Name: "gateway"}, mpreg.WithEntryAuthorizer(a.authorize))
	testkit.Must(t, gateway.Register("report", func(ctx context.Context) (string, error) {
		return mpreg.Call[string](ctx, mpreg.FromContext(ctx).With(mpreg.At("payroll")), "rows")
	}))
	inner := nodetest.NewServer(t, mpreg.Config{Name: "inner", Peers: []string{gateway.URL()}, Resources: []string{"eu"}})
	for _, loc := range []string{"payroll", "public"} {
		testkit.Must(t, inner.Register("rows", func() string { return loc }, loc))
	}
	testkit.Must(t, inner.Register("secret", func() {}))
	nodetest.Run(t, inner)
	nodetest.Acquainted(t, gateway, inner)
	c := nodetest.Connect(t, gateway.URL())

	denied := func(what string, c *mpreg.Client, function string) {
		t.Helper()
		_, err := c.Call(t.Context(), function)
		if e := nodetest.AsError(t, err); e.Code != mpreg.PermissionDenied || e.Executed != mpreg.ExecutedNo || e.Node != "gateway" {
			t.Errorf("%s: got %v, want permission_denied, executed no and Node %q", what, err, "gateway")
		}
	}
	denied("at payroll", c.With(mpreg.At("payroll")), "rows")
	denied("at payroll, by name of the node", c.With(mpreg.At("payroll"), mpreg.OnNode("inner")), "rows")
	denied("a function of another node", c, "secret")
	if got, want := a.take(), []string{"rows[eu payroll]", "rows[eu payroll]", "secret[eu]"}; !slices.Equal(got, want) {
		t.Errorf("asked about %q, want %q", got, want)
	}
	testkit.Must(t, func() error { _, err := c.With(mpreg.At("public")).Call(t.Context(), "rows"); return err }())
	for range 20 { // the gateway may think of either offer
		if got, err := mpreg.Call[string](t.Context(), c, "rows"); err == nil && got != "public" || err != nil && !errors.Is(err, mpreg.PermissionDenied) {
			t.Fatalf("without a loc: %q, %v", got, err)
		}
	}

	a.take()
	inner.Unregister("secret")
	nodetest.Acquainted(t, gateway, inner)
	denied("a call that would wait", c.With(mpreg.WaitForRoute()), "secret")
	if got, want := a.take(), []string{"secret[]"}; !slices.Equal(got, want) {
		t.Errorf("asked about %q, want %q", got, want)
	}
	if got, err := mpreg.Call[string](t.Context(), c, "report"); err != nil || got != "payroll" {
		t.Errorf("a function of the gateway calls for its caller: %q, %v", got, err)
	}
	if got, err := mpreg.Call[string](t.Context(), nodetest.Connect(t, inner.URL()).With(mpreg.At("payroll")), "rows"); err != nil || got != "payroll" {
		t.Errorf("a client of the other node: %q, %v", got, err)
	}
}

// TestAuthorizerAddsHeaders: what an authorizer adds to the headers of a call reaches the function, and no
// other call, though a client sends the same headers with each.
func TestAuthorizerAddsHeaders(t *testing.T) {
	var calls atomic.Int32
	s := nodetest.Serve(t, mpreg.Config{}, mpreg.WithAuthorizer(func(_ context.Context, call *mpreg.Invocation) error {
		if len(call.Headers) != 1 {
			return fmt.Errorf("the call has the headers %v", call.Headers)
		}
		call.Headers[fmt.Sprint("call ", calls.Add(1))] = "x"
		return nil
	}))
	testkit.Must(t, s.Register("headers", func(ctx context.Context) map[string]string { return mpreg.InfoFromContext(ctx).Headers }))
	for _, c := range []*mpreg.Client{nodetest.Connect(t, s.URL()), s.Client()} {
		c = c.With(mpreg.Header("tenant", "a"))
		for range 3 {
			got, err := mpreg.Call[map[string]string](t.Context(), c, "headers")
			if want := map[string]string{"tenant": "a", fmt.Sprint("call ", calls.Load()): "x"}; err != nil || !maps.Equal(got, want) {
				t.Errorf("the function has the headers %v, want %v: %v", got, want, err)
			}
		}
	}
}
