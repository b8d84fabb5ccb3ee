package job_test

import (
	"testing"

	"github.com/mpreg/mpreg/internal/engine/job"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

func TestClosedGateStartsNothing(t *testing.T) {
	var g job.Gate
	for range 2 {
		if started, _ := g.Close(); started {
			t.Error("a command has started")
		}
	}
	if g.Start(0) {
		t.Error("a command may start after the caller was told that none has")
	}
	if index, _ := g.Latest(); index >= 0 {
		t.Errorf("the latest command is %d, want none", index)
	}
}

func TestGateNamesLatestChain(t *testing.T) {
	var g job.Gate
	g.Start(3)
	g.SetFollowers(3, 128)
	g.SetFollowers(2, 5) // another has started since
	if index, followers := g.Latest(); index != 3 || followers != 128 {
		t.Errorf("got command %d with %d followers, want 3 with 128", index, followers)
	}
	if started, missing := g.Close(); !started || missing != nil || !g.Start(4) {
		t.Error("the gate has closed although a command had started")
	}
}

func TestGateEndsWait(t *testing.T) {
	why := rpcerr.New(rpcerr.NotFound, rpcerr.ExecutedNo, "no provider")
	for _, closedFirst := range []bool{true, false} {
		var g job.Gate
		g.Start(0)
		g.BeginWait(why)
		var missing *rpcerr.Error
		if closedFirst {
			_, missing = g.Close()
		}
		resumes := g.EndWait(why)
		if !closedFirst {
			_, missing = g.Close()
		}
		if resumes == closedFirst || (missing == why) != closedFirst || g.BeginWait(why) == closedFirst {
			t.Errorf("closed first: %v; the command resumes: %v, and the caller is told %v", closedFirst, resumes, missing)
		}
	}
}
