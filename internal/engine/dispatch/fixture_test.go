package dispatch

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/engine/balancer"
	"github.com/mpreg/mpreg/internal/engine/enginetest"
	"github.com/mpreg/mpreg/internal/engine/invoke"
	"github.com/mpreg/mpreg/internal/engine/job"
	"github.com/mpreg/mpreg/internal/engine/report"
	"github.com/mpreg/mpreg/internal/engine/transfer"
	"github.com/mpreg/mpreg/internal/route"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

var (
	errLost     = rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedMaybe, "worker lost")
	errDraining = rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedNo, "draining")
)

// A node is a dispatcher with scripted peers.
type node struct {
	*enginetest.Env
	t          *testing.T
	dispatcher *Dispatcher
}

func newNode(t *testing.T, env *enginetest.Env) *node {
	leases := &transfer.Leases{Self: env.Node.ID, Store: env.Store, Cluster: env.Cluster}
	return &node{env, t, &Dispatcher{Parts: Parts{
		Offers: env.Offers, Cluster: env.Cluster, Leases: leases, Retries: new(route.Budgets),
		Picker: balancer.NewPicker(env.Node, env.Offers, env.Cluster),
		Runner: invoke.NewRunner(env.Env, env.Offers, env.Cluster.Departures, leases, nil),
	}}}
}

// withNode runs a test in a synctest bubble. It checks that every pick has ended afterwards.
func withNode(t *testing.T, test func(t *testing.T, n *node)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		env := enginetest.NewEnv(t)
		test(t, newNode(t, env))
		synctest.Wait()
		if n := env.Node.Local.InFlight(); n != 0 {
			t.Errorf("%d local calls are still in flight", n)
		}
	})
}

// connect adds a provider. Routing tries those with fewer locs first.
func (n *node) connect(id string, script enginetest.Script, offers ...wire.Offer) *enginetest.Remote {
	remote := enginetest.Connect(n.t, n.Env, id, script, offers...)
	n.t.Cleanup(func() {
		if count := remote.InFlight(); count != 0 {
			n.t.Errorf("%d calls are still in flight on %s", count, id)
		}
	})
	return remote
}

func offer(idempotent bool, locs ...string) wire.Offer {
	return wire.Offer{Name: "f", Locs: locs, Idempotent: idempotent}
}

func callOfF() *wire.Request { return enginetest.Request(enginetest.Command("a", "f")) }

// request returns the shared state of a request that has begun.
func (n *node) request(ctx context.Context, j *job.Job) *Request {
	reporter := new(report.Request)
	reporter.Init(j, &report.Directory{Offers: n.Offers, Cluster: n.Cluster})
	reporter.Begin(ctx)
	j.Output.Open(discard{}, nil)
	r := new(Request)
	r.Init(n.dispatcher, j, reporter, false, false)
	r.Begin(ctx, job.Carrier{}, Hints{})
	return r
}

// call runs the only command of a client's request.
func (n *node) call(r *wire.Request) Result {
	return n.serve(enginetest.NewJob(n.t, n.Env, r))
}

func (n *node) serve(j *job.Job) Result {
	r := n.request(n.t.Context(), j)
	defer r.Wait()
	return <-start(n.t.Context(), r, Spec{})
}

// start runs the command of r that spec.Index selects.
func start(ctx context.Context, r *Request, spec Spec) <-chan Result {
	o := &owner{ended: make(chan Result, 1)}
	spec.Owner = o
	spec.Command = &r.job.Request.Commands[spec.Index]
	o.task.Init(ctx, r, &spec)
	go o.task.Work()
	return o.ended
}

// An owner runs a command without arguments.
type owner struct {
	task  Task
	ended chan Result
}

func (*owner) Resolve() (job.Inputs, error) { return job.Inputs{}, nil }

func (o *owner) Ended(job.Carrier) *Task {
	o.ended <- *o.task.Result()
	return nil
}

type discard struct{ job.Receiver }

func (discard) Item(context.Context, string, int64, codec.Value) error { return nil }

func wantValue(t *testing.T, got Result, value, node string) {
	t.Helper()
	if got.Err != nil || got.Value.String() != value || got.Node != node {
		t.Fatalf("got %v from %q, %v; want %s from %q", got.Value, got.Node, got.Err, value, node)
	}
}

func wantRequests(t *testing.T, remote *enginetest.Remote, n int) []*wire.Request {
	t.Helper()
	synctest.Wait()
	requests := remote.Requests()
	if len(requests) != n {
		t.Fatalf("%s got %d requests, want %d", remote.ID, len(requests), n)
	}
	return requests
}
