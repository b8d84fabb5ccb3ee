package resultstore

import (
	"bytes"
	"errors"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/admission"
	"github.com/mpreg/mpreg/internal/nodestate"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/wire"
)

// TestLeaseOfADyingCoordinator checks that a result is dropped if its coordinator dies during Hold.
func TestLeaseOfADyingCoordinator(t *testing.T) {
	var state nodestate.State
	state.Config.LeaseMemoryBytes, state.Config.MaxLeaseBytes = 100, 100
	s := New(&state, admission.New(&state), nil)
	s.Open()
	defer func() { _ = s.Close() }()
	dead := map[string]bool{}
	s.isDead = func(node string) bool {
		if node == "dies" {
			s.NodeDied(node) // as the cluster does it, just before the lease is known
			dead[node] = true
		}
		return dead[node]
	}

	for _, node := range []string{"dies", "dies", "lives"} {
		s.Hold(codec.Raw(codec.JSON{}, []byte(`"x"`)), LeaseTTL, node)
	}
	if n, _, _ := s.Stats(); n != 1 {
		t.Errorf("%d results are held, want only that of the node that lives", n)
	}
}

func openStore(t *testing.T, memory int64) *Store {
	t.Helper()
	node := nodestate.New("self")
	node.Config.LeaseMemoryBytes, node.Config.MaxLeaseBytes = memory, 100
	s := New(node, admission.New(node), func(string) bool { return false })
	s.Open()
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	return s
}

func TestHoldReadRelease(t *testing.T) {
	for _, memory := range []int64{100, 0} {
		s := openStore(t, memory)
		token := wire.LeaseOf(s.Hold(raw(`{"a":7}`), UntilReleased, "coordinator")).Token
		v, found, release, err := s.Read(t.Context(), token, []string{"a"})
		if err != nil || !found || v.String() != "7" {
			t.Fatalf("Read = %v, %t, %v; want 7", v, found, err)
		}
		release()
		if got := s.Hold(text(100), LeaseTTL, ""); !bytes.Equal(got.Bytes(), text(100).Bytes()) {
			t.Errorf("Hold beyond the limit = %v, want the value itself", got)
		}
		s.NodeDied("other")
		if n := s.admission.HeldResults(); n != 1 {
			t.Errorf("%d results block a drain, want 1", n)
		}
		s.NodeDied("coordinator")
		if _, _, _, err := s.Read(t.Context(), token, nil); !errors.Is(err, ErrGone) {
			t.Errorf("Read after NodeDied = %v, want ErrGone", err)
		}
		if n := s.admission.HeldResults(); n != 0 {
			t.Errorf("%d results block a drain, want 0", n)
		}
	}
}

func TestOnNodeLeft(t *testing.T) {
	s := openStore(t, 0)
	var got []string
	stop := s.OnNodeLeft(func(node string) { got = append(got, node) })
	s.NodeLeft("a")
	stop()
	s.NodeLeft("b")
	if want := []string{"a"}; !slices.Equal(got, want) {
		t.Errorf("notified of %q, want %q", got, want)
	}
}

func TestRelayedUpdateRenewsAndReleases(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openStore(t, 100)
		renewed := wire.LeaseOf(s.Hold(text(10), LeaseTTL, "coordinator")).Token
		released := wire.LeaseOf(s.Hold(text(20), 3*LeaseTTL, "coordinator")).Token
		s.Apply(&wire.LeaseUpdate{Renew: []wire.Token{renewed}, TTL: 3 * LeaseTTL, Release: []wire.Token{released}})
		testkit.Pass(2 * LeaseTTL)
		if n, size, _ := s.Stats(); n != 1 || size != 10 {
			t.Errorf("%d results of %d bytes are held, want only the renewed one of 10", n, size)
		}
	})
}
