package job_test

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg/internal/engine/enginetest"
	"github.com/mpreg/mpreg/internal/engine/job"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

// slowClient returns a call of f from a client that has not read an earlier result, which uses up its budget.
func slowClient(t *testing.T) (next, unread *job.Job) {
	env := enginetest.NewEnv(t)
	size := env.Node.Config.MaxInFlightBytes / 4
	env.Admission.RecordResult("f", size)
	unread = enginetest.NewJob(t, env, enginetest.Request(enginetest.Command("a", "f")))
	if charge := unread.Budget.ChargeResponse(size, 0); charge != size {
		t.Fatalf("charged %d bytes, want %d", charge, size)
	}
	return enginetest.NewJobFrom(t, env, unread.Origin, enginetest.Request(enginetest.Command("a", "f"))), unread
}

func TestCallWaitsUntilClientReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		next, unread := slowClient(t)
		if next.Budget.TryHold() {
			t.Fatal("the call has budget")
		}
		held := make(chan error, 1)
		go func() { held <- next.Budget.Hold(t.Context()) }()
		synctest.Wait()
		if len(held) > 0 {
			t.Fatal("the call did not wait")
		}
		unread.Budget.ReleaseResponse()
		if err := <-held; err != nil || !next.Budget.TryHold() {
			t.Fatalf("the call has no budget: %v", err)
		}
		if _, ok := unread.Budget.TryReserve("f"); ok {
			t.Error("the held reservation does not count")
		}
		next.Budget.Close()
		if _, ok := unread.Budget.TryReserve("f"); !ok {
			t.Error("the reservation was not released")
		}
	})
}

func TestCanceledWaitReservesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		next, unread := slowClient(t)
		ctx, cancel := context.WithCancel(t.Context())
		failed := make(chan error)
		go func() { failed <- next.Budget.Hold(ctx) }()
		synctest.Wait()
		cancel()
		enginetest.WantError(t, <-failed, rpcerr.Canceled, rpcerr.ExecutedNo)
		unread.Budget.ReleaseResponse()
		if _, ok := unread.Budget.TryReserve("f"); !ok {
			t.Error("the canceled call has taken the budget")
		}
	})
}

func TestCallsThatNeedNoBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stream, unread := slowClient(t)
		stream.Request.Stream = true
		var inherited job.Origin
		inherited.Inherit(&unread.Origin)
		nested := enginetest.NewJobFrom(t, unread.Env, inherited, unread.Request)
		for name, j := range map[string]*job.Job{"stream": stream, "nested call": nested} {
			if r, ok := j.Budget.TryReserve("f"); !ok || r != nil || !j.Budget.TryHold() {
				t.Errorf("a %s has to wait", name)
			}
		}
	})
}
