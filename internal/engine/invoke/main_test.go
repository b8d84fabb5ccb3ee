package invoke

import (
	"context"
	"testing"

	"github.com/mpreg/mpreg/internal/engine/job"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/wire"
)

func TestMain(m *testing.M) { testkit.Main(m) }

// newCall returns a call for the single, empty command that it gives j.
func newCall(ctx context.Context, j *job.Job) *Call {
	if j.Request == nil {
		j.Request = new(wire.Request)
	}
	j.Request.Commands = make([]wire.Command, 1)
	j.Init(j.Env, &j.Origin, j.Request, nil, j.Codec)
	call := &Call{job: j, cmd: &j.Request.Commands[0]}
	new(Scope).bind(ctx, call)
	return call
}
