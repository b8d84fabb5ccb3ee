package worker

import (
	"testing"
	"time"

	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/route"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/rpcerr/verdict"
)

func TestAttemptsAtWorkers(t *testing.T) {
	lost := rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedMaybe, "lost")
	for name, test := range map[string]struct {
		own, all, emitted bool // the worker's offer is idempotent; all workers' are; an item was delivered
		want              int
	}{
		"idempotent":                     {own: true, all: true, want: route.MaxAttempts},
		"idempotent only on this worker": {own: true, want: 1},
		"no longer idempotent":           {all: true, want: 1},
		"stream with an item":            {own: true, all: true, emitted: true, want: 1},
	} {
		h := history{call: &callState{ExternalCall: new(registry.ExternalCall), emitted: test.emitted}, idempotent: test.all}
		s := &slot{member: new(member)}
		s.offer.Idempotent = test.own
		attempts := 1
		for attempts <= route.MaxAttempts && h.add(s, time.Now(), verdict.Lost, lost) {
			attempts++
		}
		if attempts != test.want {
			t.Errorf("%s: a call that is always lost got %d attempts, want %d", name, attempts, test.want)
		}
	}
}

func TestHistoryIncludesOtherNodes(t *testing.T) {
	h := history{call: &callState{ExternalCall: &registry.ExternalCall{MayHaveRun: true}}}
	if !h.mayHaveRun() {
		t.Error("mayHaveRun = false, want true for a call that may have run on another node")
	}
}
