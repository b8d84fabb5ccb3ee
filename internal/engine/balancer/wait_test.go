package balancer

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg/internal/engine/enginetest"
	"github.com/mpreg/mpreg/internal/engine/job"
	"github.com/mpreg/mpreg/internal/nodestate"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

func TestWaiter(t *testing.T) {
	register := func(t *testing.T, j *job.Job) { enginetest.Register(t, j.Env, "f", func() {}) }
	for name, row := range map[string]struct {
		missing rpcerr.Code
		event   func(*testing.T, *job.Job) // nil if the wait ends by itself
		resumes bool
	}{
		"the function appears":  {rpcerr.NotFound, register, true},
		"a node is unreachable": {rpcerr.Unavailable, nil, true},
		"the node drains":       {rpcerr.NotFound, func(_ *testing.T, j *job.Job) { j.Node.Enter(nodestate.DrainAnnounced) }, false},
		"the caller was told that it did not start": {rpcerr.NotFound, func(t *testing.T, j *job.Job) {
			j.Gate.Close()
			register(t, j)
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				j := enginetest.NewJob(t, enginetest.NewEnv(t), enginetest.Request(enginetest.Command("a", "f")))
				j.Gate.Start(0)
				w := NewWaiter(t.Context(), j, newQuery("f"), false)
				defer w.Close()
				ended := make(chan error, 1)
				go func() { ended <- w.Wait(rpcerr.New(row.missing, rpcerr.ExecutedNo, "no route")) }()
				<-time.After(time.Hour)
				if waits := len(ended) == 0; waits != (row.event != nil) {
					t.Fatalf("still waiting: %v", waits)
				}
				if row.event != nil {
					row.event(t, j)
				}
				if err := <-ended; (err == nil) != row.resumes || rpcerr.MayHaveRun(err) {
					t.Errorf("got %v", err)
				}
			})
		})
	}
}
