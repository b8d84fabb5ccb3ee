package mpreg_test

import (
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/admission"
	"github.com/mpreg/mpreg/internal/memlimit"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// reportSize is the size of a large result, with its encoding.
const reportSize = 64 << 10

// A reportGauge has room for 40 results of reportSize.
type reportGauge struct{}

func (g reportGauge) Read(int64, int64) memlimit.Reading { return g.Measure() }

func (reportGauge) Recount() {}

func (reportGauge) Measure() memlimit.Reading {
	return memlimit.Reading{Free: 40 * reportSize, Unused: 40 * reportSize}
}

func TestAPauseThatCouldExhaustTheMemoryIsLogged(t *testing.T) {
	for name, test := range map[string]struct {
		earlier        []int // the sizes of the results before the pause
		options        []mpreg.FuncOption
		calls, running int
		want           string
	}{
		"too many calls": {earlier: []int{reportSize}, calls: 60, running: 60, want: "function=report max_concurrent=5 calls=41 "},
		"results that have grown": {
			earlier: append([]int{10}, slices.Repeat([]int{2 * reportSize}, 16)...), calls: 60, running: 60, want: "function=report",
		},
		"calls that just fit": {earlier: slices.Repeat([]int{reportSize}, 50), calls: 40, running: 40},
		"a rare large result": {earlier: []int{10, 4 * reportSize}, calls: 60, running: 60},
		"the advised limit": {
			earlier: []int{reportSize}, options: []mpreg.FuncOption{mpreg.MaxConcurrent(5), mpreg.MaxQueued(60)}, calls: 60, running: 5,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var log testkit.Journal
				var running atomic.Int64
				resume := make(chan struct{})
				client := newReportNode(t, log.Logger(), mpreg.Func(func(size int, paused bool) string {
					if paused {
						running.Add(1)
						<-resume
					}
					return strings.Repeat("x", size-len(`""`))
				}, test.options...))
				call := func(size int, paused bool) {
					if _, err := client.Call(t.Context(), "report", size, paused); err != nil {
						t.Errorf("got %v, want a result", err)
					}
				}
				for _, size := range test.earlier {
					call(size, false)
				}
				var calls sync.WaitGroup
				for range test.calls {
					calls.Go(func() { call(10, true) })
					testkit.Pass(time.Millisecond)
				}
				testkit.Pass(time.Second)
				synctest.Wait()
				if got := running.Load(); got != int64(test.running) {
					t.Errorf("%d calls are running, want %d", got, test.running)
				}
				warnings := slices.DeleteFunc(log.Take(), func(line string) bool { return !strings.Contains(line, "MaxConcurrent") })
				if len(warnings) != min(len(test.want), 1) || !strings.Contains(strings.Join(warnings, ""), test.want) {
					t.Errorf("got the warnings %q, want one with %q, or none if that is empty", warnings, test.want)
				}
				close(resume)
				calls.Wait()
			})
		})
	}
}

func newReportNode(t *testing.T, log *slog.Logger, report any) *mpreg.Client {
	return mpregtest.NewCluster(t, 1,
		mpregtest.Config(func(_ int, c *mpreg.Config) { c.MemoryLimitBytes = -1 }),
		mpregtest.ServerOptions(func(int) []mpreg.ServerOption { return []mpreg.ServerOption{mpreg.WithLogger(log)} }),
		mpregtest.Setup(func(_ int, s *mpreg.Server) error {
			controllerOf(s).SetHardLimit(reportGauge{}, admission.ExplicitSettings{})
			return s.Register("report", report)
		})).Client()
}
