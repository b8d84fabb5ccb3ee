package resultstore

import (
	"testing"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/admission"
	"github.com/mpreg/mpreg/internal/nodestate"
)

// TestLeaseOfADyingCoordinator: if the coordinator is found dead while a result is put under a lease for
// it, the result is dropped at once.
func TestLeaseOfADyingCoordinator(t *testing.T) {
	var e nodestate.State
	e.Config.LeaseMemoryBytes, e.Config.MaxLeaseBytes = 100, 100
	l := New(&e, admission.New(&e), nil)
	l.Open()
	defer func() { _ = l.Close() }()
	dead := map[string]bool{}
	l.isDead = func(node string) bool {
		if node == "dies" {
			l.NodeDied(node) // as the cluster does it, just before the lease is known
			dead[node] = true
		}
		return dead[node]
	}

	for _, node := range []string{"dies", "dies", "lives"} {
		l.Hold(codec.Raw(codec.JSON{}, []byte(`"x"`)), LeaseTTL, node)
	}
	if n, _, _ := l.Stats(); n != 1 {
		t.Errorf("%d results are held, want only that of the node that lives", n)
	}
}
