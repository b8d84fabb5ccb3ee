package resultstore

import (
	"testing"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/admission"
	"github.com/mpreg/mpreg/internal/invoke"
	"github.com/mpreg/mpreg/internal/lease"
	"github.com/mpreg/mpreg/internal/nodestate"
)

// TestLeaseOfADyingCoordinator: if the coordinator is found dead while a result is put under a lease for
// it, the result is dropped at once.
func TestLeaseOfADyingCoordinator(t *testing.T) {
	var s nodestate.State
	s.Config.LeaseMemoryBytes = 100
	l := Store{Store: lease.New(lease.Config{Memory: 100, Total: 100})}
	l.Init(&s, new(admission.Controller))
	defer func() { _ = l.Close() }()
	dead := map[string]bool{}
	l.Dead = func(node string) bool {
		if node == "dies" {
			l.DropOf(node) // as the cluster does it, just before the lease is known
			dead[node] = true
		}
		return dead[node]
	}
	l.Gate.Requests.Add(1)
	for _, node := range []string{"dies", "dies", "lives"} {
		l.Hold(codec.Raw(codec.JSON{}, []byte(`"x"`)), invoke.LeaseTime, node)
	}
	if n := l.Stats().Leases; n != 1 {
		t.Errorf("%d results are held, want only that of the node that lives", n)
	}
}
