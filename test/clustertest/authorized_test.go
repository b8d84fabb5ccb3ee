package clustertest_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// gatewayCluster returns three distant nodes, the first of which denies registrations that have the loc "salaries".
func gatewayCluster(t *testing.T) *mpregtest.Cluster {
	deny := mpreg.WithEntryAuthorizer(func(_ context.Context, inv *mpreg.Invocation) error {
		if slices.Contains(inv.OfferLocs, "salaries") {
			return errors.New("denied")
		}
		return nil
	})
	return mpregtest.NewCluster(t, 3, mpregtest.Latency(5*time.Millisecond), mpregtest.ServerOptions(func(i int) []mpreg.ServerOption {
		if i > 0 {
			return nil
		}
		return []mpreg.ServerOption{deny}
	}))
}

// wantServedUnlessDenied checks the outcome of a call whose registration was replaced by one with the given loc.
func wantServedUnlessDenied(t *testing.T, loc, got string, err error) {
	t.Helper()
	if loc == "salaries" && !errors.Is(err, mpreg.PermissionDenied) || loc != "salaries" && (err != nil || got != loc) {
		t.Errorf("with a registration at %s: got %q, %v", loc, got, err)
	}
}

// TestStaleViewIsAuthorizedAgain changes a registration just before a call, so that the gateway authorizes the old one.
func TestStaleViewIsAuthorizedAgain(t *testing.T) {
	returns := func(loc string) any { return mpreg.Func(func() string { return loc }, mpreg.Idempotent()) }
	changes := map[string]func(c *mpregtest.Cluster, loc string) error{
		"replaced": func(c *mpregtest.Cluster, loc string) error {
			c.Node(1).Server().Unregister("f")
			return c.Node(1).Server().Register("f", returns(loc), "eu", loc)
		},
		"replaced without the old loc": func(c *mpregtest.Cluster, loc string) error {
			defer c.Node(1).Server().Unregister("f", "eu")
			return c.Node(1).Server().Register("f", returns(loc), loc)
		},
		"new resource": func(c *mpregtest.Cluster, loc string) error {
			return errors.Join(c.Node(1).Server().SetResources(loc), c.Node(1).Server().Replace("f", returns(loc), "eu"))
		},
		"forwarded again": func(c *mpregtest.Cluster, loc string) error {
			err := c.Node(2).Server().Register("f", returns(loc), "eu", loc)
			c.WaitConverged()
			c.Node(1).Server().Unregister("f")
			return err
		},
	}
	calls := map[string]func(ctx context.Context, c *mpreg.Client) (string, error){
		"plain": func(ctx context.Context, c *mpreg.Client) (string, error) { return mpreg.Call[string](ctx, c, "f") },
		"hedged": func(ctx context.Context, c *mpreg.Client) (string, error) {
			return mpreg.Call[string](ctx, c.With(mpreg.Hedge(time.Millisecond)), "f")
		},
		"no room for more locs": func(ctx context.Context, c *mpreg.Client) (string, error) {
			return mpreg.Call[string](ctx, c.With(mpreg.At(slices.Repeat([]string{"eu"}, 256)...)), "f")
		},
		"stream": func(ctx context.Context, c *mpreg.Client) (item string, err error) {
			for item, err = range mpreg.Stream[string](ctx, c, "f") {
				break
			}
			return item, err
		},
		"graph": func(ctx context.Context, c *mpreg.Client) (string, error) {
			r := mpreg.NewRequest()
			last := r.Add("echo", r.Add("f"))
			response, err := c.Do(ctx, r)
			if err != nil {
				return "", err
			}
			return mpreg.Get[string](response, last)
		},
	}
	for change, apply := range changes {
		for kind, call := range calls {
			if change == "replaced without the old loc" && kind == "no room for more locs" {
				continue // the caller names the old loc
			}
			for _, loc := range []string{"salaries", "v2"} {
				t.Run(fmt.Sprint(change, "/", kind, "/", loc), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						c := gatewayCluster(t)
						testkit.Must(t, c.Node(1).Server().Register("f", returns("eu"), "eu"))
						c.WaitConverged()
						client := c.Node(0).Client()
						_, err := call(t.Context(), client)
						testkit.Must(t, err)
						testkit.Must(t, apply(c, loc))
						got, err := call(t.Context(), client)
						wantServedUnlessDenied(t, loc, got, err)
					})
				})
			}
		}
	}
}

func TestBuiltinOnNodeWithNewResource(t *testing.T) {
	for _, loc := range []string{"salaries", "v2"} {
		synctest.Test(t, func(t *testing.T) {
			c := gatewayCluster(t)
			client := c.Node(0).Client().With(mpreg.OnNode(c.Node(1).Name()))
			testkit.Must(t, client.Ready(t.Context()))
			testkit.Must(t, c.Node(1).Server().SetResources(loc))
			got, err := mpreg.Call[string](t.Context(), client, "echo", loc)
			wantServedUnlessDenied(t, loc, got, err)
		})
	}
}

// TestCallsOfExitedWorkerAreAuthorizedAgain has one call running and two queued when their worker exits.
func TestCallsOfExitedWorkerAreAuthorizedAgain(t *testing.T) {
	for locs, loc := range map[string]string{
		`["eu","salaries"]`: "salaries", `["us","salaries"]`: "salaries", `["eu","v2"]`: "v2", `["us","v2"]`: "v2",
	} {
		synctest.Test(t, func(t *testing.T) {
			c := gatewayCluster(t)
			startWorker(t, c, loc, `{"fun":"f","locs":`+locs+`,"idempotent":true}`)
			crash := startWorker(t, c, "eu", `{"fun":"f","locs":["eu"],"idempotent":true,"max_concurrent":1}`)
			client := c.Node(0).Client()
			testkit.Must(t, client.Ready(t.Context()))
			var calls sync.WaitGroup
			for range 3 {
				calls.Go(func() {
					got, err := mpreg.Call[string](t.Context(), client, "f")
					wantServedUnlessDenied(t, loc, got, err)
				})
			}
			for c.Node(1).Server().Status().InFlight < 3 {
				testkit.Pass(time.Millisecond)
			}
			crash()
			calls.Wait()
		})
	}
}
