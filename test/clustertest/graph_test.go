package clustertest_test

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// maxGauge records the largest value observed.
type maxGauge struct{ atomic.Int64 }

func (m *maxGauge) observe(n int64) {
	for {
		before := m.Load()
		if n <= before || m.CompareAndSwap(before, n) {
			return
		}
	}
}

// TestMapReduce: of many pairs load → use, a result is used before further ones are made. So the
// request needs room for as many as run at a time.
func TestMapReduce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const parallel, parts, size = 8, 200, 100_000
		var loaded atomic.Int64
		var waiting maxGauge
		c := mpregtest.NewCluster(t, 1,
			mpregtest.Config(func(_ int, cfg *mpreg.Config) {
				cfg.MaxParallel, cfg.MaxMessageBytes, cfg.KeepBytes = parallel, parallel*size, -1
			}),
			mpregtest.Setup(func(_ int, s *mpreg.Server) error {
				return errors.Join(
					s.Register("load", func() string { waiting.observe(loaded.Add(1)); testkit.Pass(time.Second); return text(size)() }),
					s.Register("use", func(s string) int { testkit.Pass(time.Second); loaded.Add(-1); return len(s) }))
			}))
		r := mpreg.NewRequest()
		uses := make([]*mpreg.Command, parts)
		for i := range uses {
			uses[i] = r.Add("use", r.Add("load"))
		}
		resp, err := c.Client().Do(t.Context(), r)
		testkit.Must(t, err)
		for _, use := range uses {
			if n, err := mpreg.Get[int](resp, use); err != nil || n != size {
				t.Errorf("got %d, %v; want %v", n, err, size)
			}
		}
		if n := waiting.Load(); n > parallel {
			t.Errorf("%d parts were loaded and not used yet, want %d at most", n, parallel)
		}
	})
}

// TestPipeline: a result goes when the next command has used it. So a chain of any length needs
// room for two results, wherever they are kept.
func TestPipeline(t *testing.T) {
	for _, keep := range []int64{-1, 0} {
		synctest.Test(t, func(t *testing.T) {
			const size, steps = 1 << 20, 40
			c := mpregtest.NewCluster(t, 1,
				mpregtest.Config(func(_ int, cfg *mpreg.Config) {
					cfg.MaxMessageBytes, cfg.KeepBytes, cfg.LeaseMemoryBytes, cfg.MaxLeaseBytes = size+100, keep, 2*size+100, 2*size+100
				}),
				mpregtest.Setup(func(_ int, s *mpreg.Server) error {
					return errors.Join(s.Register("load", text(size)), s.Register("filter", func(v mpreg.Value) mpreg.Value { return v }),
						s.Register("size", func(s string) int { return len(s) }))
				}))
			r := mpreg.NewRequest()
			image := r.Add("load")
			for range steps {
				image = r.Add("filter", image)
			}
			n := r.Add("size", image)
			resp, err := c.Client().Do(t.Context(), r)
			testkit.Must(t, err)
			if n, err := mpreg.Get[int](resp, n); err != nil || n != size {
				t.Errorf("got %d, %v; want %v", n, err, size)
			}
			testkit.Pass(time.Second)
			holdsNothing(t, c)
		})
	}
}

// TestSharedResult: a result that many commands use at another node goes there once, whether it was
// made by the coordinator or not, and whether the commands run at the same time or one after the other.
func TestSharedResult(t *testing.T) {
	const size, uses = 1 << 20, 20
	for _, maker := range []int{0, 1} {
		for _, chained := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				c := mpregtest.NewCluster(t, 3, mpregtest.Setup(func(i int, s *mpreg.Server) error {
					switch i {
					case maker:
						return s.Register("make", text(size))
					case 2:
						return s.Register("use", func(s string, before any) int { testkit.Pass(time.Second); return len(s) })
					}
					return nil
				}), mpregtest.Config(func(_ int, cfg *mpreg.Config) { cfg.MaxInFlightBytes = 5 * size }))
				c.WaitConverged()
				sent := c.Bytes(maker, 2)
				r := mpreg.NewRequest()
				made, last := r.Add("make"), (*mpreg.Command)(nil)
				for i := range uses {
					if chained && i > 0 {
						last = r.Add("use", made, last)
					} else {
						last = r.Add("use", made, i)
					}
				}
				resp, err := c.Node(0).Client().Do(t.Context(), r)
				testkit.Must(t, err)
				if n, err := mpreg.Get[int](resp, last); err != nil || n != size {
					t.Errorf("got %d, %v; want %v", n, err, size)
				}
				if n := c.Bytes(maker, 2) - sent; n < size || n > size+size/4 {
					t.Errorf("made by node %d, chained=%t: %d bytes were sent for a result of %d", maker, chained, n, size)
				}
			})
		}
	}
}

// TestWideRequestThrottlesItself: a request with more calls of a function than the function's node takes at a
// time slows down. It fails only if other requests leave it no room at all.
func TestWideRequestThrottlesItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const calls = 100
		var running atomic.Int64
		var together maxGauge
		c := mpregtest.NewCluster(t, 2, mpregtest.Setup(func(i int, s *mpreg.Server) error {
			if i == 0 {
				return nil
			}
			return s.Register("render", mpreg.Func(func(s string) int {
				together.observe(running.Add(1))
				defer running.Add(-1)
				testkit.Pass(time.Second)
				return len(s)
			}, mpreg.MaxConcurrent(3), mpreg.MaxQueued(-1)))
		}))
		c.WaitConverged()
		r := mpreg.NewRequest()
		for i := range calls {
			r.Add("render", strings.Repeat("x", i))
		}
		start := time.Now()
		_, err := c.Node(0).Client().Do(t.Context(), r)
		testkit.Must(t, err)
		if n, took := together.Load(), time.Since(start); n != 3 || took > calls*time.Second/2 {
			t.Errorf("%d ran at a time, and all took %v", n, took)
		}
		var blocked []<-chan testkit.Outcome[mpreg.Value]
		for range 3 {
			blocked = append(blocked, testkit.Later(func() (mpreg.Value, error) { return c.Node(1).Client().Call(t.Context(), "render", "") }))
		}
		testkit.Pass(time.Second / 2)
		if _, err := c.Node(0).Client().Do(t.Context(), r); !errors.Is(err, mpreg.ResourceExhausted) {
			t.Errorf("without any room: %v", err)
		}
		for _, one := range blocked {
			testkit.Must(t, (<-one).Err)
		}
	})
}
