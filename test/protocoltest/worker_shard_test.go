package protocoltest_test

import (
	"context"
	"encoding/json"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// TestWorkerShard checks that a call of a fan-out names its shard, which is also its last loc,
// whatever else adds locs on the way to the worker.
func TestWorkerShard(t *testing.T) {
	addLoc := func(next mpreg.Invoker) mpreg.Invoker {
		return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
			inv.Locs = append(inv.Locs, "zone=a")
			return next(ctx, inv)
		}
	}
	for name, options := range map[string][]mpreg.ServerOption{
		"plain":       nil,
		"authorizer":  {mpreg.WithAuthorizer(func(context.Context, *mpreg.Invocation) error { return nil })},
		"interceptor": {mpreg.WithInterceptors(addLoc)},
	} {
		t.Run(name, func(t *testing.T) {
			local := nodetest.Serve(t, mpreg.Config{}, options...)
			w := testkit.RegisterWorker(t, local.URL(), `{"fun":"f","locs":["shard=0","shard=1","v2","zone=a"]}`)
			remote := nodetest.Serve(t, mpreg.Config{Peers: []string{local.URL()}}, options...)
			nodetest.Acquainted(t, local, remote)
			for name, refine := range map[string]func(*mpreg.Command) *mpreg.Command{
				"alone":       func(c *mpreg.Command) *mpreg.Command { return c },
				"with locs":   func(c *mpreg.Command) *mpreg.Command { return c.At("shard=0", "v2") },
				"with prefer": func(c *mpreg.Command) *mpreg.Command { return c.Prefer("zone=a") },
			} {
				for _, coordinator := range []*mpreg.Server{local, remote} {
					r := mpreg.NewRequest()
					refine(r.Add("f").AtEach("shard=0"))
					done := testkit.Later(func() (*mpreg.Response, error) {
						return coordinator.Client().With(mpreg.WaitForRoute()).Do(t.Context(), r)
					})
					j := w.NextCall()
					w.Respond(j, "1")
					testkit.Must(t, testkit.Within(t, "the response", done).Err)
					var call struct {
						Shard string
						Locs  []string
					}
					testkit.Must(t, json.Unmarshal([]byte(j.Text), &call))
					if call.Shard != "shard=0" || len(call.Locs) == 0 || call.Locs[len(call.Locs)-1] != "shard=0" {
						t.Errorf("%s, relayed %t: got %s", name, coordinator == remote, j.Text)
					}
				}
			}
		})
	}
}
