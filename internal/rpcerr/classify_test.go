package rpcerr

import (
	"testing"
)

// An exhausted retry budget keeps the error's message and location.
func TestExhausted(t *testing.T) {
	before := New(Unavailable, ExecutedNo, "the node drains").At("c", "f", "node-1").WithHop(2)
	got := NodeBudgetExhausted(before)
	want := `mpreg: unavailable: the node drains; not retried: the node's retry budget is exhausted because too many calls are failing` +
		` (command "c", function "f", node "node-1", hop 2, not executed)`
	if got.Error() != want || got.Details[detailRetryBudget] != "exhausted" {
		t.Errorf("got %v, details %v", got, got.Details)
	}
	if len(before.Details) != 1 {
		t.Errorf("the failure itself was changed: %v", before.Details)
	}
}
