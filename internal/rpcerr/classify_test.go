package rpcerr

import (
	"testing"
)

// An exhausted retry budget keeps the error's message and location.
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
