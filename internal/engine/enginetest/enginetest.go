// Package enginetest builds the nodes and requests that the engine's parts are tested with.
package enginetest

import (
	"strconv"
	"testing"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/admission"
	"github.com/mpreg/mpreg/internal/cluster"
	"github.com/mpreg/mpreg/internal/config"
	"github.com/mpreg/mpreg/internal/engine/job"
	"github.com/mpreg/mpreg/internal/nodestate"
	"github.com/mpreg/mpreg/internal/plan"
	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/resultstore"
	"github.com/mpreg/mpreg/internal/wire"
)

// An Env has the parts of a node that the engine builds on.
type Env struct {
	*job.Env
	Offers  *registry.Local
	Store   *resultstore.Store
	Cluster *cluster.Cluster
}

// NewEnv returns a configured node with the id "self" that knows no other nodes.
func NewEnv(t testing.TB) *Env {
	t.Helper()
	cfg, err := config.Resolve(config.Config{}, new(config.ServerOptions))
	must(t, err)
	env := &Env{Env: &job.Env{Node: nodestate.New("self")}}
	env.Node.Configure(cfg, config.ServerOptions{})
	env.Admission = admission.New(env.Node)
	env.Offers = registry.NewLocal(new(registry.Registry), &env.Node.Local, func() { env.Cluster.OffersChanged() })
	env.Store = resultstore.New(env.Node, env.Admission, func(string) bool { return false })
	env.Cluster = cluster.New(env.Node, env.Offers, env.Store)
	t.Cleanup(func() { env.Admission.Close(true) })
	return env
}

// OpenStore makes the node lease results above 10 bytes.
func OpenStore(t testing.TB, env *Env) {
	env.Node.Config.KeepBytes = 10
	env.Store.Open()
	t.Cleanup(func() { must(t, env.Store.Close()) })
}

// Register registers a Go function or a *registry.Function on the node.
func Register(t testing.TB, env *Env, name string, fn any, locs ...string) {
	t.Helper()
	f, ok := fn.(*registry.Function)
	if !ok {
		f = registry.NewFunction(fn, nil, registry.Options{})
	}
	must(t, env.Offers.Registry.Register(name, f, locs...))
}

// Idempotent returns a function that may run twice.
func Idempotent(fn any) *registry.Function {
	return registry.NewFunction(fn, nil, registry.Options{Idempotent: true})
}

// Command returns a command whose arguments are the results of the named inputs.
func Command(name, function string, inputs ...string) wire.Command {
	c := wire.Command{Name: name, Function: function, Args: make([]codec.Value, len(inputs))}
	for i, input := range inputs {
		c.Refs = append(c.Refs, wire.Ref{Pointer: "/args/" + strconv.Itoa(i), Command: input})
	}
	return c
}

// Map returns a command that calls a function for each element of the result of list.
func Map(name, function, list string) wire.Command {
	c := Command(name, function, list)
	c.Options = &wire.CommandOptions{ForEach: []string{"/args/0"}}
	return c
}

// AtEach returns a command that calls a function at each of the locs and patterns.
func AtEach(name, function string, locs ...string) wire.Command {
	c := Command(name, function)
	c.Options = &wire.CommandOptions{FanOut: locs}
	return c
}

// Request returns a request with explicit references.
func Request(commands ...wire.Command) *wire.Request {
	return &wire.Request{U: "1", Refs: wire.RefsExplicit, Commands: commands}
}

// NewJob returns the job of a request from a client with a quota of its own.
func NewJob(t testing.TB, env *Env, r *wire.Request) *job.Job {
	t.Helper()
	return NewJobFrom(t, env, job.ClientOrigin("peer", nil, env.Admission.NewQuota()), r)
}

// NewJobFrom returns the job of a request, with results in JSON.
func NewJobFrom(t testing.TB, env *Env, origin job.Origin, r *wire.Request) *job.Job {
	t.Helper()
	p, err := plan.New(r.Commands, plan.ModeOf(r), r.Return)
	must(t, err)
	j := new(job.Job)
	j.Init(env.Env, &origin, r, p, codec.JSON{})
	return j
}

// JSON returns the value with the given text.
func JSON(text string) codec.Value { return codec.Raw(codec.JSON{}, []byte(text)) }

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
