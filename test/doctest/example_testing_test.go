package doctest_test

import (
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/mpregtest"
)

// TestSurvivesCrash is the example in the testing guide.
func TestSurvivesCrash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 3, mpregtest.Setup(func(i int, s *mpreg.Server) error {
			if i == 0 {
				return nil // node 0 only relays calls
			}
			return s.Register("double", func(n int) int { return 2 * n })
		}))
		client := c.Node(0).Client()

		c.Node(1).Kill()
		c.WaitConverged()

		got, err := mpreg.Call[int](t.Context(), client, "double", 21)
		if err != nil || got != 42 {
			t.Fatalf("double(21) = %d, %v, want 42", got, err)
		}
	})
}
