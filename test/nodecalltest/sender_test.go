package nodecalltest_test

import (
	"context"
	"encoding/json"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

func TestHooksSeeSender(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var traced, authorized atomic.Value
		tracer := mpreg.WithTracer(func(ctx context.Context, step mpreg.Step) (context.Context, func(error)) {
			if step.Kind == mpreg.StepRequest && step.Node == host(billing) {
				traced.Store(step.Sender)
			}
			return ctx, nil
		})
		authorizer := mpreg.WithAuthorizer(func(ctx context.Context, _ *mpreg.Invocation) error {
			authorized.Store(mpreg.InfoFromContext(ctx))
			return nil
		})
		hooks := mpregtest.ServerOptions(func(int) []mpreg.ServerOption { return []mpreg.ServerOption{tracer, authorizer} })
		s := newShop(t, fourServices, accessFile("audit = ['charge']", "reports", limit), hooks, unreachable(storefront, reports, billing))
		for identity, client := range map[string]*mpreg.Client{"": s.own(storefront), "ops": s.client(storefront, "ops")} {
			s.wantCharge("charge", func() (string, error) { return s.call(client, "charge", "") }, "storefront")
			s.wantRecords("charge", "audit: call allowed", "caller="+identity+" ", "sender=storefront", "nodes=storefront > admin\n")
			if got := traced.Load(); got != "storefront" {
				t.Errorf("the tracer saw the sender %q, want storefront", got)
			}
			if got, _ := authorized.Load().(mpreg.Info); got.Sender != "storefront" || got.Identity.Name != identity {
				t.Errorf("the authorizer saw %+v, want the sender storefront and the identity %q", got, identity)
			}
		}
	})
}

func TestWorkerSeesSenderAndIsProtected(t *testing.T) {
	eachNetwork(t, accessFile("", "reports", "node_call = []"), func(s *shop, _ network) {
		worker := testkit.Worker{Socket: s.socket(billing, "billing")}
		worker.Register(`{"fun":"refund"}`)
		s.WaitConverged()
		_, err := s.call(s.own(reports), "refund")
		testkit.WantError(s.t, "reports calls the worker", err, mpreg.PermissionDenied, mpreg.ExecutedNo)

		for node, want := range map[int]any{storefront: "storefront", billing: nil} {
			outcome := testkit.Later(func() (string, error) { return s.call(s.own(node), "refund") })
			var message map[string]any
			testkit.Must(s.t, json.Unmarshal([]byte(worker.Next()), &message))
			if got := message["sender"]; got != want {
				s.t.Errorf("%s calls the worker: got the sender %v, want %v", s.services[node], got, want)
			}
			id, _ := message["u"].(string)
			worker.Respond(testkit.WorkerCall{U: id}, `""`)
			testkit.Must(s.t, (<-outcome).Err)
		}
	})
}

func TestSenderNeedsNoAccessFile(t *testing.T) {
	for name, want := range map[string]string{"named": "node-0", "unnamed": ""} {
		synctest.Test(t, func(t *testing.T) {
			authenticator := mpreg.WithAuthenticator(func(_ context.Context, c mpreg.Credentials) (mpreg.Identity, error) {
				if want == "" {
					return mpreg.Identity{Node: true}, nil
				}
				return mpreg.Identity{Name: c.Token, Node: true}, nil
			})
			c := mpregtest.NewCluster(t, 3, unreachable(0, 1), mpregtest.ServerOptions(func(i int) []mpreg.ServerOption {
				return []mpreg.ServerOption{authenticator, mpreg.WithToken(host(i)), mpreg.WithLogger(testkit.Quiet)}
			}))
			for _, provider := range []int{1, 2} { // node 2 relays the call for node 1
				c.Node(provider).Server().MustRegister("sender", new(shop).charge, host(provider))
				c.WaitConverged()
				got, err := mpreg.Call[string](t.Context(), c.Node(0).Server().Client().With(mpreg.At(host(provider))), "sender", "")
				if err != nil || got != want {
					t.Errorf("%s nodes, call of node %d: got %q and %v, want %q", name, provider, got, err, want)
				}
			}
		})
	}
}
