package engine

import (
	"testing"

	"github.com/mpreg/mpreg/internal/admission"
)

// TestHedgesOfClients checks that a client can't take the hedges that others have earned.
func TestHedgesOfClients(t *testing.T) {
	var eng Engine
	var greedy, other admission.Quota
	calls := func(quota *admission.Quota, n int) (hedges int) {
		for range n {
			eng.hedges.Deposit()
			quota.Hedges.Deposit()
			if eng.spendHedge(quota) {
				hedges++
			}
		}
		return hedges
	}
	if n := calls(&greedy, 2000); n != 299 {
		t.Errorf("%d hedges for 2,000 calls, want 100 and a tenth of those that follow the first", n)
	}
	if n := calls(&other, 100); n != 10 {
		t.Errorf("another client has %d hedges for 100 calls, want a tenth", n)
	}
	if !eng.Retries.Withdraw() || eng.Retries.Remaining() != 99 {
		t.Error("hedges have cost retries")
	}
}
