package releasetest_test

import (
	"iter"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

// TestInputStreams checks that a call with an input stream is not executed if a released node is on its
// path, and that a list works instead.
func TestInputStreams(t *testing.T) {
	eachRelease(t, func(t *testing.T, old, _ *version) {
		released := serve(t, old, "old-1", settings{})
		today := testkit.Serve(t, mpreg.Config{Name: "new-1", Peers: []string{released.url}})
		var sums atomic.Int32
		today.MustRegister("sum", func(in iter.Seq2[int, error], factor int) (sum int, err error) {
			sums.Add(1)
			for n, err := range in {
				if err != nil {
					return 0, err
				}
				sum += n * factor
			}
			return sum, nil
		})
		connect := func(url string) *mpreg.Client {
			return testkit.Connect(t, url, mpreg.WithLogger(slog.New(slog.DiscardHandler)), mpreg.WaitForRoute(), mpreg.Timeout(patience))
		}
		toReleased, toToday := connect(released.url), connect(today.URL())
		unread := func(func(int, error) bool) { t.Error("the input was read") }
		for _, row := range []struct {
			role   string
			client *mpreg.Client
			fn     string
		}{{"entry", toReleased, "tick"}, {"relay", toReleased, "sum"}, {"provider", toToday, "tick"}} {
			_, err := row.client.Call(t.Context(), row.fn, unread, 10)
			e := testkit.AsError(t, err)
			if e.Code != mpreg.InvalidArgument || e.Executed != mpreg.ExecutedNo || !strings.Contains(e.Message, `"old-1" does not support input streams`) {
				t.Errorf("a released %s: %v", row.role, err)
			}
		}
		if ticks, err := mpreg.Call[int](t.Context(), toReleased, "tick"); ticks != 1 || err != nil || sums.Load() != 0 {
			t.Errorf("tick returned %d, %v, and sum ran %d times; want no earlier calls", ticks, err, sums.Load())
		}

		if got, err := mpreg.Call[int](t.Context(), toReleased, "sum", []int{1, 2}, 10); got != 30 || err != nil {
			t.Errorf("a list through a released relay: got %d, %v", got, err)
		}
		for _, url := range []string{released.url, today.URL()} {
			if got := run(t, old.command, "call", "--url", url, "sum", "[1,2]", "10"); strings.TrimSpace(got) != "30" {
				t.Errorf("a list from the released CLI to %s: got %q", url, got)
			}
		}
		released.leave()
	})
}
