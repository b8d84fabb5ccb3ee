package route

import (
	"testing"
)

func TestCallsRefillBothRetryBudgets(t *testing.T) {
	var b Budgets
	b.overloadUsed.Store(true)
	for range 100 {
		b.retries.Withdraw()
		b.overloadOf("f").Withdraw()
	}
	for range 30 {
		b.Deposit("f")
	}
	if got, overload := b.Remaining(), b.overloadOf("f").Remaining(); got != 3 || overload != 3 {
		t.Errorf("30 calls have earned %d retries, and %d for overload; want 3 of each", got, overload)
	}
}

func TestEndedCallIsNoLongerCounted(t *testing.T) {
	for _, options := range []CallOptions{{}, {Forwarded: true}, {Follower: true}} {
		target := &Target{Local: new(Handle)}
		target.Init(new(Node), 1)
		var call Call
		call.Begin(&Choice{Target: target}, options, func() int64 { return 1 })
		call.End(Ending{At: 2, Duration: 1})
		if got := [3]int64{target.Node.InFlight(), target.InFlight(), target.Local.forwarded.Load()}; got != [3]int64{} {
			t.Errorf("%+v: calls of the node, of the target and forwarded = %v, want none", options, got)
		}
	}
}
