package dispatch

import (
	"testing"

	"github.com/mpreg/mpreg/internal/engine/enginetest"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/wire"
)

// TestRecomputationsShareCrashes reruns a command for each of several consumers, as a graph does.
func TestRecomputationsShareCrashes(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		crashing := n.connect("crashing", func(*wire.Request) *wire.Response {
			return &wire.Response{Error: errLost.WithCrashes(1).At("a", "f", "crashing")}
		}, offer(true))
		r := n.request(t.Context(), enginetest.NewJob(t, n.Env, callOfF()))
		for _, code := range []rpcerr.Code{rpcerr.Unavailable, rpcerr.Internal, rpcerr.Internal} {
			var task Task
			task.Init(t.Context(), r, &Spec{Owner: new(owner), Command: &r.job.Request.Commands[0], Rerun: true})
			task.Work()
			testkit.WantError(t, "call", task.Result().Err, code, rpcerr.ExecutedMaybe)
		}
		if second := wantRequests(t, crashing, 2)[1]; second.Crashes.Count != 1 {
			t.Errorf("the second attempt carried %+v", second.Crashes)
		}
	})
}
