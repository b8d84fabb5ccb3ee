package mpreg_test

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// Def.Check calls built-in functions. Those calls must keep the options that say who calls and for how long, and drop
// those that are meant for the checked function.

const checkedFunction mpreg.Def[func(context.Context) error] = "checked"

var checkQueries = []string{"mpreg.peers", "mpreg.describe"}

// beforeCall returns an interceptor that calls f, and then continues the call.
func beforeCall(f func(context.Context, *mpreg.Invocation)) mpreg.Interceptor {
	return func(next mpreg.Invoker) mpreg.Invoker {
		return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
			f(ctx, inv)
			return next(ctx, inv)
		}
	}
}

// newCheckedCluster returns two nodes, the second of which provides checkedFunction. They call onQuery, which may be
// nil, before each query of Check.
func newCheckedCluster(t *testing.T, onQuery func(context.Context, *mpreg.Invocation)) *mpregtest.Cluster {
	observe := beforeCall(func(ctx context.Context, inv *mpreg.Invocation) {
		if onQuery != nil && slices.Contains(checkQueries, inv.Function) {
			onQuery(ctx, inv)
		}
	})
	c := mpregtest.NewCluster(t, 2, mpregtest.ServerOptions(func(int) []mpreg.ServerOption {
		return []mpreg.ServerOption{mpreg.WithInterceptors(observe)}
	}))
	c.Node(1).Server().MustRegister(string(checkedFunction), func() {}, "gpu")
	c.WaitConverged()
	return c
}

func TestCheckSendsCredentials(t *testing.T) {
	addHeader := beforeCall(func(_ context.Context, inv *mpreg.Invocation) {
		headers := map[string]string{"tenant": "blue"}
		maps.Copy(headers, inv.Headers)
		inv.Headers = headers
	})
	clients := map[string]func(*mpregtest.Node) *mpreg.Client{
		"Header":              func(n *mpregtest.Node) *mpreg.Client { return n.Client().With(mpreg.Header("tenant", "blue")) },
		"Intercept on a view": func(n *mpregtest.Node) *mpreg.Client { return n.Client().With(mpreg.Intercept(addHeader)) },
		"Intercept":           func(n *mpregtest.Node) *mpreg.Client { return n.Client(mpreg.Intercept(addHeader)) },
		"WithInterceptors":    func(n *mpregtest.Node) *mpreg.Client { return n.Client(mpreg.WithInterceptors(addHeader)) },
	}
	synctest.Test(t, func(t *testing.T) {
		var tenants sync.Map // by function
		c := newCheckedCluster(t, func(_ context.Context, inv *mpreg.Invocation) {
			tenants.Store(inv.Function, inv.Headers["tenant"])
		})
		for option, newClient := range clients {
			tenants.Clear()
			testkit.Must(t, checkedFunction.Check(t.Context(), newClient(c.Node(0))))
			for _, query := range checkQueries {
				if got, _ := tenants.Load(query); got != "blue" {
					t.Errorf("Check with %s: %s got the tenant %q, want blue", option, query, got)
				}
			}
		}
	})
}

func TestCheckSendsClusterID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := newCheckedCluster(t, nil).Node(0).Client().With(mpreg.WithClusterID("another"))
		_, want := client.Call(t.Context(), string(checkedFunction))
		wrongCluster, ok := errors.AsType[*mpreg.Error](want)
		if !ok {
			t.Fatalf("call for another cluster: got %v, want a rejection", want)
		}
		testkit.WantError(t, "Check for another cluster", checkedFunction.Check(t.Context(), client), wrongCluster.Code, nil)
	})
}

func TestCheckSendsTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCheckedCluster(t, func(ctx context.Context, inv *mpreg.Invocation) {
			if _, ok := ctx.Deadline(); !ok {
				t.Errorf("Check with a timeout: %s has no deadline, want one", inv.Function)
			}
		})
		testkit.Must(t, checkedFunction.Check(t.Context(), c.Node(0).Client(mpreg.Timeout(time.Minute))))
	})
}

func TestCheckWaitsForConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCheckedCluster(t, nil)
		c.Node(0).Kill()
		client := c.Node(0).Client(mpreg.WaitForRoute(), mpreg.Timeout(time.Minute))
		check := testkit.Later(func() (any, error) { return nil, checkedFunction.Check(t.Context(), client) })
		testkit.Pass(20 * time.Second)
		c.Node(0).Restart()
		if err := (<-check).Err; err != nil {
			t.Errorf("Check with WaitForRoute while the client's node restarts: got %v, want success", err)
		}
	})
}

func TestCheckRetriesAfterLostConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c *mpregtest.Cluster
		var crashed atomic.Bool
		c = newCheckedCluster(t, func(context.Context, *mpreg.Invocation) {
			if !crashed.Swap(true) {
				c.Node(0).Kill()
			}
		})
		if err := checkedFunction.Check(t.Context(), c.ClientOf([]int{0, 1})); err != nil {
			t.Errorf("Check whose first node crashes during a query: got %v, want success through the second", err)
		}
	})
}

func TestCheckUsesDiscoveredNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCheckedCluster(t, nil)
		client := c.Node(0).Client()
		testkit.Must(t, client.Ready(t.Context()))
		testkit.Pass(time.Second) // the client discovers node 1
		c.Node(0).Kill()
		c.WaitConverged()
		if err := checkedFunction.Check(t.Context(), client); err != nil {
			t.Errorf("Check after the client's only configured node has crashed: got %v, want success", err)
		}
	})
}

// unknownCodec is a codec that the nodes lack.
type unknownCodec struct{ codec.JSON }

func (unknownCodec) Name() string { return "unknown" }

func TestCheckKeepsOptionsOfTheFunctionToItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCheckedCluster(t, nil)
		onEvent := func(e mpreg.Event) { t.Errorf("Check with OnEvent: got the event %+v, want none", e) }
		for option, client := range map[string]*mpreg.Client{
			"At":        c.Node(0).Client(mpreg.At("gpu")),
			"OnNode":    c.Node(0).Client(mpreg.OnNode("node-1")),
			"OnEvent":   c.Node(0).Client(mpreg.OnEvent(onEvent)),
			"UseCodec":  c.Node(0).Client(mpreg.UseCodec(unknownCodec{})),
			"WithCodec": c.Node(0).Client(mpreg.WithCodec(unknownCodec{})),
		} {
			if err := checkedFunction.Check(t.Context(), client); err != nil {
				t.Errorf("Check with %s: got %v, want success", option, err)
			}
		}
	})
}
