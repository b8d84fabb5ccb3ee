package graphtest

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// loseElements adds a map over a list to r, and kills the node that holds its results. It returns how many
// elements were recomputed for a command that then uses the given part of the map's result.
func loseElements(t *testing.T, r *mpreg.Request, list *mpreg.Command, part ...any) (recomputed int) {
	t.Helper()
	var calls atomic.Int32
	c := mpregtest.NewCluster(t, 3, mpregtest.Config(func(_ int, cfg *mpreg.Config) { cfg.KeepBytes = 100 }),
		mpregtest.Setup(func(i int, s *mpreg.Server) error {
			if i == 0 {
				return nil
			}
			return s.Register("pad", mpreg.Func(func(s string) []string {
				calls.Add(int32(i - 1))
				return []string{s, strings.Repeat(s, 200)}
			}, mpreg.Idempotent()), nodeName(i))
		}))
	s := c.Node(0).Server()
	s.MustRegister("once", func() string { return "x" })
	s.MustRegister("repeat", mpreg.Func(func(s string, n int) []string { return slices.Repeat([]string{s}, n) }, mpreg.Idempotent()))
	s.MustRegister("use", func(...any) {})
	s.MustRegister("kill", func(string) {
		c.Node(1).Kill()
		testkit.Pass(time.Second) // of fake time, in which the coordinator notices
	})
	padded := r.Add("pad", list.Each()).Prefer(nodeName(1))
	r.Add("use", padded.Field(part...), r.Add("kill", padded.Field(0, 0)))
	_, err := s.Client().Do(t.Context(), r)
	testkit.Must(t, err)
	return int(calls.Load())
}

func TestOnlyUsedElementsAreRecomputed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := mpreg.NewRequest()
		if n := loseElements(t, r, r.Add("repeat", "x", 10), 3); n != 1 {
			t.Errorf("%d elements were recomputed, want 1", n)
		}
	})
}

// TestLocalInputOfLostElement checks that the coordinator keeps a large list that it could not recompute,
// because the input of the list is gone and not idempotent.
func TestLocalInputOfLostElement(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := mpreg.NewRequest()
		if n := loseElements(t, r, r.Add("repeat", r.Add("once"), 50)); n != 50 {
			t.Errorf("%d elements were recomputed, want 50", n)
		}
	})
}
