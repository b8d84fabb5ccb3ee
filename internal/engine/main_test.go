package engine

import (
	"context"
	"testing"

	"go.uber.org/goleak"

	"github.com/mpreg/mpreg/internal/admission"
	"github.com/mpreg/mpreg/internal/cluster"
	"github.com/mpreg/mpreg/internal/config"
	"github.com/mpreg/mpreg/internal/nodestate"
	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/resultstore"
	"github.com/mpreg/mpreg/internal/wire"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// newCall returns a call for the single, empty command that it gives j.
func newCall(ctx context.Context, j *job) *callState {
	if j.request == nil {
		j.request = new(wire.Request)
	}
	j.request.Commands = make([]wire.Command, 1)
	call := &callState{job: j, cmd: &j.request.Commands[0]}
	new(Scope).bind(ctx, call)
	return call
}

// newEngine returns the engine of a configured node that knows no other nodes.
func newEngine(t testing.TB) *Engine {
	t.Helper()
	cfg, err := config.Resolve(config.Config{}, new(config.ServerOptions))
	if err != nil {
		t.Fatal(err)
	}
	node := nodestate.New("self")
	node.Configure(cfg, config.ServerOptions{})
	var members *cluster.Cluster
	controller := admission.New(node)
	t.Cleanup(func() { controller.Close(true) })
	offers := registry.NewLocal(new(registry.Registry), &node.Local, func() { members.OffersChanged() })
	results := resultstore.New(node, controller, func(string) bool { return false })
	members = cluster.New(node, offers, results)
	return New(node, controller, offers, results, members)
}
