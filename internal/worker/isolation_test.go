package worker

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg/internal/config"
	"github.com/mpreg/mpreg/internal/nodestate"
	"github.com/mpreg/mpreg/internal/observe"
	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/rpcerr/verdict"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/wire"
)

func newCallState() *callState { return &callState{ExternalCall: new(registry.ExternalCall)} }

func TestCanceledSuspectGivesUpItsTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := &group{name: "f", counters: new(observe.Counters), isolation: new(isolation), clock: stoppedClock}
		only := &Worker{node: &nodestate.State{Config: config.Config{MaxInFlightPerLink: 8}}}
		g.add(only, workerOffer{WorkerOffer: wire.WorkerOffer{Function: "f"}})
		newSuspect := func() *quarantinedAttempt {
			return &quarantinedAttempt{group: g, call: newCallState(), started: time.Now()}
		}

		running := newSuspect()
		if err := g.isolation.admit(t.Context(), running); err != nil || running.worker != only {
			t.Fatalf("the first suspect got the worker %p, %v", running.worker, err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		waiting := testkit.Later(func() (*rpcerr.Error, error) { return g.isolation.admit(ctx, newSuspect()), nil })
		synctest.Wait()
		cancel()
		if e := (<-waiting).Value; e == nil || e.Code != rpcerr.Canceled || e.Executed != rpcerr.ExecutedNo {
			t.Errorf("the second suspect got %v, want a cancellation before it ran", e)
		}
		g.isolation.release(running)
		if only.isolating.Load() {
			t.Error("the worker is reserved for a canceled call")
		}
	})
}

func TestLongRetryStopsKeepingCallsAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := &group{name: "f", isolation: new(isolation), clock: stoppedClock}
		only := new(Worker)
		g.add(only, workerOffer{})
		s := &quarantinedAttempt{group: g, call: newCallState(), started: time.Now().Add(-time.Second)}
		if err := g.isolation.admit(t.Context(), s); err != nil {
			t.Fatal(err)
		}
		defer g.isolation.startTrustTimer(s).Stop()
		for _, want := range []bool{true, false} {
			if testkit.Pass(2 * time.Second); only.isolating.Load() != want {
				t.Errorf("want calls to avoid the worker: %t", want)
			}
		}
	})
}

func TestCallsAvoidWorkerWithSuspect(t *testing.T) {
	g := &group{clock: stoppedClock}
	g.add(new(Worker), workerOffer{})
	g.add(new(Worker), workerOffer{})
	busy, isolating := g.members[0], g.members[1]
	busy.worker.inFlight.Store(5)
	isolating.worker.isolating.Store(true)
	var call slotRequest
	if !call.prefers(busy, isolating) || call.prefers(isolating, busy) {
		t.Error("a call prefers an idle worker that runs a suspect to a busy one")
	}
}

// TestCrashOutlastsLaterFailure: another node must know of the crash, or it would allow two more.
func TestCrashOutlastsLaterFailure(t *testing.T) {
	h := history{call: newCallState(), idempotent: true}
	s := &slot{member: &member{worker: new(Worker)}}
	s.offer.Idempotent = true
	lost := rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedMaybe, "connection lost")
	h.add(s, time.Now(), verdict.Lost, lost.WithCrashes(1))
	h.add(s, time.Now(), verdict.Lost, lost)
	if got := rpcerr.CrashesOf(h.error()); got != 1 {
		t.Errorf("the error reports %d crashes, want 1", got)
	}
}
