package clustertest_test

import (
	"errors"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// TestRecomputedInputGoexit loses two inputs with their node, so that they are
// recomputed concurrently. The request must finish even if one function exits its
// goroutine, as t.Fatal does.
func TestRecomputedInputGoexit(t *testing.T) {
	testkit.Slow(t)
	for range 50 { // which of the two is missed first is chance
		synctest.Test(t, testRecomputedInputGoexit)
	}
}

func testRecomputedInputGoexit(t *testing.T) {
	big := func() string { return strings.Repeat("x", 1<<20) }
	var c *mpregtest.Cluster
	var again atomic.Int64
	c = mpregtest.NewCluster(t, 2, mpregtest.Setup(func(i int, s *mpreg.Server) error {
		if i == 1 {
			return errors.Join(s.Register("a", mpreg.Func(big, mpreg.Idempotent())), s.Register("b", mpreg.Func(big, mpreg.Idempotent())))
		}
		return errors.Join(
			s.Register("move", func() error {
				testkit.Pass(time.Second) // both are made
				c.Node(1).Kill()
				return errors.Join(
					s.Register("a", mpreg.Func(big, mpreg.Idempotent())),
					s.Register("b", mpreg.Func(func() string {
						if again.Add(1) == 1 {
							runtime.Goexit()
						}
						return big()
					}, mpreg.Idempotent())))
			}),
			s.Register("use", func(a, b string, _ any) int { return len(a) + len(b) }))
	}))
	r := mpreg.NewRequest()
	r.Add("use", r.Add("a"), r.Add("b"), r.Add("move"))
	start := time.Now()
	_, err := c.Node(0).Client(mpreg.Timeout(time.Hour)).Do(t.Context(), r)
	if took := time.Since(start); took > time.Minute {
		t.Errorf("after %v: %v", took, err)
	}
}
