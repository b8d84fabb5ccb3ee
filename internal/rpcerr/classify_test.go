package rpcerr

import (
	"testing"
)

// TestFollowing checks that a call that may have run in its first attempt may have run,
// even if it did not run in the second.
func TestFollowing(t *testing.T) {
	no, maybe, yes := New(Unavailable, ExecutedNo, "no"), New(Unavailable, ExecutedMaybe, "maybe"), New(Failed, ExecutedYes, "yes")
	for _, row := range []struct {
		before  error
		failure *Error
		want    Executed
	}{
		{nil, no, ExecutedNo},
		{nil, maybe, ExecutedMaybe},
		{no, no, ExecutedNo},
		{no, maybe, ExecutedMaybe},
		{no, yes, ExecutedYes},
		{maybe, no, ExecutedMaybe},
		{maybe, maybe, ExecutedMaybe},
		{maybe, yes, ExecutedYes},
		{yes, no, ExecutedMaybe},
	} {
		got := From(AfterAttempt(row.before, row.failure))
		if got.Executed != row.want || got.Code != row.failure.Code || got.Message != row.failure.Message {
			t.Errorf("%v after %v: got %v", row.failure, row.before, got)
		}
	}
	if no.Executed != ExecutedNo {
		t.Error("the error itself was changed")
	}
}

// TestExhausted checks that an error keeps its text and place when its call is not tried
// again.
func TestExhausted(t *testing.T) {
	before := New(Unavailable, ExecutedNo, "the node drains").At("c", "f", "node-1").WithHop(2)
	got := NodeBudgetExhausted(before)
	want := `mpreg: unavailable: the node drains; it was not tried elsewhere, because the retry budget is exhausted: too many calls fail` +
		` (command "c", function "f", node "node-1", hop 2, not executed)`
	if got.Error() != want || got.Details[detailRetryBudget] != "exhausted" {
		t.Errorf("got %v, details %v", got, got.Details)
	}
	if len(before.Details) != 1 {
		t.Errorf("the failure itself was changed: %v", before.Details)
	}
}
