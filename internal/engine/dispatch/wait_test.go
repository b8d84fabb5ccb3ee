package dispatch

import (
	"testing"
	"time"

	"github.com/mpreg/mpreg/internal/engine/balancer"
	"github.com/mpreg/mpreg/internal/engine/enginetest"
	"github.com/mpreg/mpreg/internal/engine/job"
	"github.com/mpreg/mpreg/internal/nodestate"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/testkit"
)

func TestWaitForProvider(t *testing.T) {
	register := func(n *node, _ *job.Job) { enginetest.Register(n.t, n.Env, "f", func() {}) }
	missing := rpcerr.NoProvider("no route")
	for name, row := range map[string]struct {
		missing *rpcerr.Error
		event   func(*node, *job.Job) // nil if the wait ends by itself
		resumes bool
	}{
		"the function appears":  {missing, register, true},
		"a node is unreachable": {rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedNo, "no route"), nil, true},
		"the node drains":       {missing, func(_ *node, j *job.Job) { j.Node.Enter(nodestate.DrainAnnounced) }, false},
		"the caller was told that it did not start": {missing, func(n *node, j *job.Job) {
			j.Gate.Close()
			register(n, j)
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			withNode(t, func(t *testing.T, n *node) {
				j := enginetest.NewJob(t, n.Env, callOfF())
				j.Gate.Start(0)
				task := Task{cause: balancer.ForRoute}
				task.Init(t.Context(), n.request(t.Context(), j), &Spec{Command: &j.Request.Commands[0]})
				task.call = newCall(&task, new(job.Inputs))
				task.awaitProvider() // subscribes
				defer task.endDispatch()
				task.history.failure = row.missing
				ended := make(chan error, 1)
				go func() { ended <- task.waitOnce() }()
				testkit.Pass(time.Hour)
				if waits := len(ended) == 0; waits != (row.event != nil) {
					t.Fatalf("still waiting: %v", waits)
				}
				if row.event != nil {
					row.event(n, j)
				}
				if err := <-ended; (err == nil) != row.resumes || rpcerr.MayHaveRun(err) {
					t.Errorf("got %v, want success: %t, and otherwise not executed", err, row.resumes)
				}
			})
		})
	}
}
