package oncalltest_test

import (
	"cmp"
	"compress/gzip"
	"context"
	"flag"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregprom"
	"github.com/mpreg/mpreg/mpregtest"
	"github.com/mpreg/mpreg/page"
)

var seed = flag.Uint64("oncall.seed", 1, "the seed of the random traffic")

const (
	ms, second, minute = time.Millisecond, time.Second, time.Minute

	defaultNodes = 3

	step       = 30 * second // between two views
	settle     = 3 * minute  // from the start of an incident until it must be listed
	faultLasts = 16 * minute
	recovery   = 10 * minute
)

type scenario struct {
	name    string
	nodes   int           // 0 for defaultNodes
	healthy time.Duration // the whole run, or the time before the incident
	serve   func(w *world, node int, s *mpreg.Server)
	run     func(w *world) // starts the callers, and may go on

	first         string        // of an incident: a pattern for the title and detail of the first problem
	settle        time.Duration // replaces the constant, unless it is 0
	begin, repair func(w *world)
}

func TestHealthyTraffic(t *testing.T) {
	for _, sc := range healthy {
		t.Run(sc.name, sc.wantQuiet)
	}
}

func TestTwelveHealthyHours(t *testing.T) {
	testkit.Large(t)
	halfDay.wantQuiet(t)
}

func TestIncidents(t *testing.T) {
	for _, sc := range incidents {
		t.Run(sc.name, sc.wantOneProblem)
	}
}

func (sc *scenario) wantQuiet(t *testing.T) {
	views, alerts := sc.play(t)
	got := sc.score(t, views)
	if 100*got.listed > len(views) || got.critical > 0 || len(alerts) > 0 {
		t.Errorf("got %+v of %d views and %d alerts, want at most 1%% listed, none critical and no alert", got, len(views), len(alerts))
	}
}

func (sc *scenario) wantOneProblem(t *testing.T) {
	views, alerts := sc.play(t)
	during := views[(sc.healthy+cmp.Or(sc.settle, settle))/step : (sc.healthy+faultLasts)/step]
	if got := sc.score(t, during); 10*got.right < 9*len(during) || got.flips > 2 {
		t.Errorf("got %+v of %d views, want 90%% right and at most 2 flips", got, len(during))
	}
	t.Logf("halfway: %+v", during[len(during)/2])
	if last := views[len(views)-1]; len(last) > 0 {
		t.Errorf("after the repair: got %+v, want no problem", last)
	}
	if len(alerts) == 0 || len(alerts) > 2 {
		t.Fatalf("got %d alert names, want 1 or 2", len(alerts))
	}
	if explained := !isEjection(during[len(during)/2][0]); explained && slices.ContainsFunc(alerts, alert.isEjection) {
		t.Error("got an alert about an ejection, want only that about its cause")
	}
	if delay := alerts[0].first - sc.healthy; delay <= 0 || delay > 15*minute {
		t.Errorf("got the first alert %v after the start of the incident, want it within 15 minutes", delay)
	}
}

func isEjection(p problem) bool { return strings.Contains(p.Title, "is ejected") }

// A score counts views.
type score struct {
	listed, critical int
	right            int // with the incident as their only problem, apart from its effects on other functions
	flips            int // whose severity differs from that of the view before
}

func (sc *scenario) score(t *testing.T, views [][]problem) (s score) {
	t.Helper()
	titles := make(map[string]int)
	incident := regexp.MustCompile(sc.first)
	previous := 0
	for i, view := range views {
		severity := min(len(view), 1)
		s.listed += severity
		if slices.ContainsFunc(view, func(p problem) bool { return p.Critical }) {
			severity++
			s.critical++
		}
		if i > 0 && severity != previous {
			s.flips++
		}
		previous = severity
		causes := slices.DeleteFunc(slices.Clone(view), func(p problem) bool { return p.EffectOf != "" })
		repeated := len(view) > 1 && slices.ContainsFunc(view[1:], isEjection)
		if len(causes) == 1 && !repeated && incident.MatchString(view[0].Title+". "+view[0].Detail) {
			s.right++
		}
		for _, p := range view {
			titles[p.Title]++
		}
	}
	t.Logf("%d views: %+v %v", len(views), s, titles)
	return s
}

// play runs the scenario, and returns its problem lists and the alerts that have fired.
func (sc *scenario) play(t *testing.T) ([][]problem, []alert) {
	t.Helper()
	testkit.Slow(t)
	t.Parallel()
	promtool := testkit.Program(t, "MPREG_TEST_PROMETHEUS", "promtool")
	rules, err := os.ReadFile(rulesFile)
	testkit.Must(t, err)
	var r recording
	synctest.Test(t, func(t *testing.T) { r = sc.record(t, string(rules)) })
	t.Logf("%d of %d calls failed", r.failed, r.calls)
	alerts := r.alerts(t, promtool)
	for _, a := range alerts {
		t.Logf("at %v: %d x %s", a.first, a.series, a.name)
	}
	return r.views, alerts
}

type recording struct {
	views         [][]problem
	scrapes       []map[string]float64
	calls, failed int64
}

func (sc *scenario) record(t *testing.T, rules string) (r recording) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	w := &world{t: t, ctx: ctx, start: time.Now(), random: rand.New(rand.NewPCG(*seed, 1)), targets: make(map[int]*prometheus.Registry)}
	defer w.tasks.Wait()
	defer cancel()
	w.Cluster = mpregtest.NewCluster(t, cmp.Or(sc.nodes, defaultNodes), mpregtest.Seeds(2),
		mpregtest.ServerOptions(func(int) []mpreg.ServerOption { return []mpreg.ServerOption{quiet} }),
		mpregtest.Setup(func(i int, s *mpreg.Server) error {
			page.Add(s)
			sc.serve(w, i, s)
			w.mu.Lock()
			defer w.mu.Unlock()
			w.targets[i] = prometheus.NewRegistry()
			return mpregprom.Register(w.targets[i], s)
		}))
	zip, _ := gzip.NewWriterLevel(nil, gzip.NoCompression)
	watch := func(d time.Duration, event func(*world)) {
		if event != nil {
			w.tasks.Go(func() { event(w) })
		}
		for range d / step {
			testkit.Pass(step)
			r.views = append(r.views, w.view(zip))
			r.scrapes = append(r.scrapes, w.scrape(rules))
		}
	}
	watch(sc.healthy, sc.run)
	if sc.first != "" {
		w.faulty.Store(true)
		watch(faultLasts, sc.begin)
		w.faulty.Store(false)
		watch(recovery, sc.repair)
	}
	r.calls, r.failed = w.calls.Load(), w.failed.Load()
	return r
}
