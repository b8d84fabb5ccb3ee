package job_test

import (
	"context"
	"testing"

	"github.com/mpreg/mpreg/internal/engine/enginetest"
	"github.com/mpreg/mpreg/internal/engine/job"
	"github.com/mpreg/mpreg/internal/hook"
	"github.com/mpreg/mpreg/internal/wire"
)

func TestOrigins(t *testing.T) {
	env := enginetest.NewEnv(t)
	env.Node.Options.AuthorizeEntry = func(context.Context, *hook.Invocation) error { return nil }
	client := job.ClientOrigin("peer", &hook.Identity{Name: "app"}, nil)
	own := job.OwnOrigin()
	nest := func(o job.Origin, parent *job.Origin) job.Origin {
		o.Inherit(parent)
		return o
	}
	const noCaller = "the node itself"
	for name, row := range map[string]struct {
		origin job.Origin
		entry  bool
		caller string
	}{
		"client":               {client, true, "app"},
		"anonymous client":     {job.ClientOrigin("peer", nil, nil), true, ""},
		"node":                 {job.NodeOrigin("peer", "n", &wire.Request{Caller: &wire.Caller{Name: "app"}}), false, "app"},
		"own":                  {own, false, noCaller},
		"function":             {nest(job.Origin{}, &client), false, "app"},
		"worker":               {nest(job.ClientOrigin("peer", nil, nil), &client), true, "app"},
		"worker, for the node": {nest(job.ClientOrigin("peer", nil, nil), &own), false, noCaller},
	} {
		j := job.Job{Env: env.Env, Origin: row.origin}
		caller := noCaller
		if c := j.Origin.Caller(); c != nil {
			caller = c.Name
		}
		if j.ChecksEntry() != row.entry || caller != row.caller {
			t.Errorf("%s: checked at entry: %v, caller %q; want %v, %q", name, j.ChecksEntry(), caller, row.entry, row.caller)
		}
	}
}
