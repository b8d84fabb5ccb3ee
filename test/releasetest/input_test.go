package releasetest_test

import (
	"fmt"
	"iter"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// TestInputStreams checks that a call with an input stream is not executed if a node of an early release is
// on its path, and that a list works instead.
func TestInputStreams(t *testing.T) {
	eachReleaseBefore(t, thirdRelease, func(t *testing.T, old, _ *version) {
		released := serve(t, old, "old-1", settings{})
		today := nodetest.Serve(t, mpreg.Config{Name: "new-1", Peers: []string{released.url}})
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
			return nodetest.Connect(t, url, mpreg.WithLogger(slog.New(slog.DiscardHandler)), mpreg.WaitForRoute(), mpreg.Timeout(patience))
		}
		toReleased, toToday := connect(released.url), connect(today.URL())
		unread := func(func(int, error) bool) { t.Error("the input was read") }
		for _, row := range []struct {
			role   string
			client *mpreg.Client
			fn     string
		}{{"entry", toReleased, "tick"}, {"relay", toReleased, "sum"}, {"provider", toToday, "tick"}} {
			_, err := row.client.Call(t.Context(), row.fn, unread, 10)
			e := nodetest.AsError(t, err)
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

// TestInputStreamsAcrossVersions sends input streams from each version's CLI, through a node of either version, to a
// function of the other.
func TestInputStreamsAcrossVersions(t *testing.T) {
	const items = 5000 // more than the flow control window
	lines := strings.Repeat("1\n", items)
	eachReleaseSince(t, thirdRelease, func(t *testing.T, old, today *version) {
		bothWays(t, old, today, func(t *testing.T, v, other *version) {
			provider := serve(t, other, "provider", settings{})
			entry := serveCommand(t, v, "entry", "--peers", provider.url)
			entry.awaitRoutes(provider)
			for _, cli := range []*version{old, today} {
				for _, args := range []string{"call total 2 --items=-", "call size --input=-"} {
					out, stderr, _ := script{t, cli, entry.url}.command(lines, strings.Fields(args)...)
					if want := fmt.Sprintln(2 * items); out != want {
						t.Errorf("%s mpreg %s: got %s%s, want %s", cli.name, args, out, stderr, want)
					}
				}
			}
		})
	})
}
