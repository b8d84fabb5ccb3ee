package clustertest_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// TestNodeRecovers: at a few calls per second, a node in trouble gets few calls, and at least
// half of its fair share 30 s after it has recovered. Calls come over a link, so node 0 relays
// those that it does not run.
func TestNodeRecovers(t *testing.T) {
	testkit.Large(t)
	troubles := map[string]func(context.Context) error{
		"slow":     func(context.Context) error { testkit.Pass(3 * time.Second); return nil },
		"timeouts": func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() },
		"errors":   func(context.Context) error { return errors.New("no database") },
		"panics":   func(context.Context) error { panic("no disk") },
	}
	for _, setting := range []struct {
		name           string
		first, subject int // nodes from first on offer the function
		prefer         bool
		interval       time.Duration
		fair           float64
	}{
		{"remote", 1, 1, false, time.Second, 0.5},
		{"coordinator", 0, 0, false, time.Second, 1}, // it wins ties
		{"beside a busy coordinator", 0, 1, false, 450 * time.Millisecond, 0.25},
		{"preferred", 1, 1, true, time.Second, 1},
	} {
		for name, trouble := range troubles {
			t.Run(setting.name+"/"+name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					var broken atomic.Bool
					var ran atomic.Int64
					c := mpregtest.NewCluster(t, setting.first+2, quietNodes(), mpregtest.Setup(func(i int, s *mpreg.Server) error {
						if i < setting.first {
							return nil
						}
						return s.Register("work", func(ctx context.Context) error {
							if i == setting.subject {
								if ran.Add(1); broken.Load() {
									return trouble(ctx)
								}
							}
							testkit.Pass(500 * time.Millisecond)
							return nil
						}, fmt.Sprint("zone-", i))
					}))
					client := c.Node(0).Client().With(mpreg.Timeout(5 * time.Second))
					if setting.prefer {
						client = client.With(mpreg.Prefer(fmt.Sprint("zone-", setting.subject)))
					}
					var running sync.WaitGroup
					defer running.Wait()
					share := func(d time.Duration) float64 {
						calls, before := d/setting.interval, ran.Load()
						for range calls {
							running.Go(func() { _, _ = client.Call(t.Context(), "work") })
							testkit.Pass(setting.interval)
						}
						return float64(ran.Load()-before) / float64(calls)
					}
					broken.Store(true)
					share(40 * time.Second)
					if got := share(60 * setting.interval); got > 0.3 {
						t.Errorf("share in trouble: %.2f", got)
					}
					broken.Store(false)
					share(30 * time.Second)
					if got := share(80 * setting.interval); got < setting.fair/2 {
						t.Errorf("share after recovery: %.2f, want at least %.2f", got, setting.fair/2)
					}
				})
			})
		}
	}
}

func quietNodes() mpregtest.Option {
	quiet := []mpreg.ServerOption{mpreg.WithLogger(slog.New(slog.DiscardHandler))}
	return mpregtest.ServerOptions(func(int) []mpreg.ServerOption { return quiet })
}
