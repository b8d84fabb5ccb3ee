package clienttest_test

import (
	"context"
	"os/exec"
	"strings"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/internal/wire"
)

func TestCycleInWorkerFails(t *testing.T) {
	eachLanguage(t, func(t *testing.T, l language) {
		s := nodetest.NewServer(t, mpreg.Config{})
		testkit.Must(t, s.Supervise(1, func() *exec.Cmd { return l.script("cycle") }))
		s.MustRegister("descend", func(ctx context.Context, depth int) (mpreg.Value, error) {
			if depth == 0 {
				return mpreg.FromContext(ctx).With(mpreg.WaitForRoute()).Call(ctx, "ping")
			}
			return mpreg.FromContext(ctx).Call(ctx, "descend", depth-1)
		})
		nodetest.Run(t, s)
		// The first levels run in Go, where they cost less.
		_, err := s.Client().With(mpreg.Timeout(testkit.Patience)).Call(t.Context(), "descend", wire.MaxCallDepth-40)
		if e := rpcerr.From(err); e.Limit() != "call_depth" || !strings.Contains(e.Message, `"ping", "pong"`) {
			t.Errorf("got %v", err)
		}
	})
}
