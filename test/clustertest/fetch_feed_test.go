package clustertest_test

import (
	"errors"
	"iter"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// A list that no argument could hold is fed to a function that takes a stream, even if the coordinator runs the map
// before it has heard of that function.
func TestJoiningCoordinatorFeedsLongList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size, count = 40_000, 10
		total := func(parts iter.Seq2[string, error]) (n int, _ error) {
			for part, err := range parts {
				if err != nil {
					return 0, err
				}
				n += len(part)
			}
			return n, nil
		}
		c := mpregtest.NewCluster(t, 2, mpregtest.Latency(50*time.Millisecond),
			mpregtest.Config(func(_ int, cfg *mpreg.Config) {
				cfg.KeepBytes = 1 << 10
				cfg.MaxMessageBytes = 64 << 10
			}),
			mpregtest.Setup(func(i int, s *mpreg.Server) error {
				if i == 1 {
					return s.Register("total", total)
				}
				return errors.Join(
					s.Register("list", func() []int { return make([]int, count) }),
					s.Register("part", func(int) string { return text(size)() }))
			}))
		r := mpreg.NewRequest()
		sum := r.Add("total", r.Add("part", r.Add("list").Each()))
		response, err := restart(t, c.Node(0)).Client().Do(t.Context(), r)
		testkit.Must(t, err)
		if n, err := mpreg.Get[int](response, sum); err != nil || n != size*count {
			t.Errorf("got %d, %v; want %d", n, err, size*count)
		}
	})
}
