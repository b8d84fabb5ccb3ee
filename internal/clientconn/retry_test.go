package clientconn

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

func unavailable(executed rpcerr.Executed, command string) *rpcerr.Error {
	return &rpcerr.Error{Code: rpcerr.Unavailable, Executed: executed, Command: command}
}

// unstarted returns the error of a command that was not executed, with the given details set to true.
func unstarted(command string, details ...string) *rpcerr.Error {
	e := unavailable(rpcerr.ExecutedNo, command)
	for _, key := range details {
		e = e.WithDetail(key, true)
	}
	return e
}

func overloaded(limit string) *rpcerr.Error {
	return rpcerr.New(rpcerr.ResourceExhausted, rpcerr.ExecutedNo, "overloaded").WithDetail(rpcerr.DetailLimit, limit)
}

func TestClassify(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &Conn{urls: make([]string, 2), options: new(Options)}
		for _, tt := range []struct {
			name     string
			failure  *rpcerr.Error
			commands int
			leaving  bool
			want     retryClass
		}{
			{"rejected", unavailable(rpcerr.ExecutedNo, ""), 2, false, retryFree},
			{"link lost", unavailable(rpcerr.ExecutedMaybe, ""), 1, false, retryIfIdempotent},
			{"function error", unavailable(rpcerr.ExecutedYes, "f"), 1, false, retryNever},
			{"no target", unavailable(rpcerr.ExecutedNo, "f"), 1, false, retryNever},
			{"no target, graph", unavailable(rpcerr.ExecutedNo, "f"), 2, false, retryNever},
			{"no target, others ran", unstarted("f", rpcerr.DetailPartial), 2, false, retryNever},
			{"lost input", unstarted("f", rpcerr.DetailPartial, rpcerr.DetailLostResult), 2, false, retryIfIdempotent},
			{"drain notice, graph", unstarted("f", rpcerr.DetailDraining), 2, false, retryFree},
			{"drain notice, others ran", unstarted("f", rpcerr.DetailDraining, rpcerr.DetailPartial), 2, false, retryIfIdempotent},
			{"drain, one command", unavailable(rpcerr.ExecutedNo, "f"), 1, true, retryFree},
			{"drain, graph", unavailable(rpcerr.ExecutedNo, "f"), 2, true, retryIfIdempotent},
			{"overloaded, new link", overloaded("in_flight"), 1, false, retryNever},
			{"overloaded, leaving", overloaded("in_flight"), 1, true, retryBudgeted},
			{"overload of a provider", overloaded("in_flight").WithCommand("f"), 1, true, retryNever},
			{"overloaded after the start", overloaded("in_flight").WithExecuted(rpcerr.ExecutedMaybe), 1, true, retryNever},
			{"client quota", overloaded("in_flight_per_link"), 1, true, retryNever},
		} {
			cl := &clientLink{dialedAt: time.Now(), leaving: make(chan struct{})}
			if tt.leaving {
				cl.leave()
			}
			r := &wire.Request{Commands: make([]wire.Command, tt.commands)}
			if got := c.classify(r, cl, tt.failure); got != tt.want {
				t.Errorf("%s: class = %d, want %d", tt.name, got, tt.want)
			}
		}
	})
}

func TestAttemptsRememberPossibleExecution(t *testing.T) {
	for _, first := range []rpcerr.Executed{rpcerr.ExecutedNo, rpcerr.ExecutedMaybe} {
		var history attempts
		last := unavailable(rpcerr.ExecutedNo, "")
		for _, failure := range []*rpcerr.Error{unavailable(first, ""), last, last} {
			history.add(new(wire.Request), nil, failure)
		}
		if got := history.error(last); got.Executed != first || got.Details["attempts"] != int64(3) {
			t.Errorf("executed = %v with details %v, want %v after 3 attempts", got.Executed, got.Details, first)
		}
	}
}

func TestAttemptsOfGraph(t *testing.T) {
	for _, tt := range []struct {
		name        string
		first, last *rpcerr.Error
		executed    rpcerr.Executed
		partial     bool
	}{
		{"nothing ran", unstarted("f", rpcerr.DetailDraining), unstarted("g"), rpcerr.ExecutedNo, false},
		{"only others ran", unstarted("f", rpcerr.DetailPartial), unstarted("f"), rpcerr.ExecutedNo, true},
		{"no detail", unstarted("f"), unstarted("f"), rpcerr.ExecutedNo, true},
		{"another command", unstarted("f", rpcerr.DetailPartial), unstarted("g"), rpcerr.ExecutedMaybe, false},
		{"rejected afterwards", unstarted("f", rpcerr.DetailPartial), unstarted(""), rpcerr.ExecutedMaybe, false},
		{"lost before", unavailable(rpcerr.ExecutedMaybe, "f"), unstarted("f"), rpcerr.ExecutedMaybe, false},
	} {
		r := &wire.Request{Commands: make([]wire.Command, 2)}
		var history attempts
		history.add(r, nil, tt.first)
		history.add(r, nil, tt.last)
		got := history.error(tt.last)
		if got.Executed != tt.executed || (got.Details[rpcerr.DetailPartial] == true) != tt.partial {
			t.Errorf("%s: executed = %v with details %v, want %v and partial = %v", tt.name, got.Executed, got.Details, tt.executed, tt.partial)
		}
	}
}

// TestFanOutMayHaveStarted has an error that does not say whether other shards have run.
func TestFanOutMayHaveStarted(t *testing.T) {
	r := &wire.Request{Commands: []wire.Command{{Options: &wire.CommandOptions{FanOut: []string{"shard=*"}}}}}
	if notStarted(r, unstarted("f")) {
		t.Error("notStarted = true, want false: a retry could run some shards twice")
	}
}
