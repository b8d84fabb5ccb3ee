package loadtest_test

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg/internal/testkit"
)

// A score is about the victim's calls that began in a period.
type score struct {
	failures []error
	stuck    int             // calls that have not returned after 10 s
	took     []time.Duration // of the successes, sorted
	share    [6]float64      // of the successes, by provider
	healed   time.Duration
}

func (s score) describeFailures() string {
	return fmt.Sprintf("%d of %d failed: %.70v; ", len(s.failures), len(s.failures)+len(s.took), cmp.Or(s.failures...))
}

func (w *world) scoreOfLast(period time.Duration) (s score) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, c := range w.samples {
		switch {
		case c.start < w.now()-period:
		case c.end == 0:
			s.stuck += when(c.start < w.now()-10*time.Second, 1)
		case c.err != nil:
			s.failures = append(s.failures, c.err)
		default:
			s.took = append(s.took, c.end-c.start)
			s.share[c.node]++
		}
	}
	for i := range s.share {
		s.share[i] /= float64(max(len(s.took), 1))
	}
	slices.Sort(s.took)
	return s
}

func run(t *testing.T, s *scenario, disturbed, reference bool) (total score) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		trouble, heal := context.WithCancel(ctx)
		w := &world{scenario: s, disturbed: disturbed, reference: reference, trouble: trouble}
		defer func() { heal(); stop(); w.running.Wait() }()
		w.build(t)
		w.began = time.Now()
		for range when(s.Closed, 64) {
			w.arrivals(ctx, 1/(64.0/rate-s.Service.Seconds()), func(e *entry, j job) { w.measure(ctx, e, j) })
		}
		if !s.Closed {
			w.arrivals(ctx, rate, func(e *entry, j job) { w.running.Go(func() { w.measure(ctx, e, j) }) })
		}
		testkit.Pass(warmUp)
		due := min(cmp.Or(w.scoreOfLast(warmUp).share[0], 0.1), 1/float64(s.Providers)) / 2 // half of node 0's share
		for _, k := range s.kinds {
			if disturbed && k.start != nil {
				k.start(w)
			}
		}
		testkit.Pass(settle)
		if disturbed && s.has("cold") {
			w.provide(t, 0)
		}
		testkit.Pass(window)
		total = w.scoreOfLast(window)
		heal()
		for back := !disturbed || !s.fault; !back && total.healed <= healWithin; total.healed += 5 * time.Second {
			testkit.Pass(5 * time.Second)
			back = w.scoreOfLast(5 * time.Second).share[0] >= due
		}
	})
	return total
}

var columns = []string{"failed", "stuck", "p50", "p99", "moved", "healing"}

// judge returns a text for each column in which the victim falls short.
func judge(s *scenario, got, base score) []string {
	// A provider that the victim cannot count on may cost each coordinator one call in 10 s, which is enough to probe it.
	troubled := s.fault || slices.ContainsFunc(s.kinds, func(k kind) bool { return k.takes > 0 })
	probes := when(troubled, max(s.kinds[0].takes, 1)*(3+s.Coordinators*int(window/(10*time.Second))))
	calls, took := len(got.took)+len(got.failures), got.took[:max(len(got.took)-probes, 0)]
	at := func(took []time.Duration, percent int) time.Duration {
		return append(slices.Clip(took), 0)[len(took)*percent/100].Round(time.Millisecond)
	}
	// Without such a provider there is no reason to run calls elsewhere, and leave capacity or a preferred zone unused.
	moved := 0.0
	for i := range got.share {
		moved += when(!troubled && !s.has("none"), max(got.share[i]-base.share[i], 0))
	}
	failed, p50, p99, base50, base99 := len(got.failures), at(took, 50), at(took, 99), at(base.took, 50), at(base.took, 99)
	return []string{
		when(failed > probes+calls/200, got.describeFailures()),
		when(got.stuck > probes || calls < len(base.took)/2, fmt.Sprintf("%d calls are stuck, and %d returned; ", got.stuck, calls)),
		when(p50 > base50+s.Service/2, fmt.Sprintf("p50 %v, baseline %v; ", p50, base50)),
		when(p99 > 2*base99+2*s.Service, fmt.Sprintf("p99 %v, baseline %v; ", p99, base99)),
		when(moved > 0.2, fmt.Sprintf("shares %.2f, baseline %.2f; ", got.share[:s.Providers], base.share[:s.Providers])),
		when(got.healed > healWithin, fmt.Sprintf("%v after healing, node 0 lacks half of its share; ", healWithin)),
	}
}

var (
	firstSeed    = flag.Int("score.seed", 0, "the first seed of the scoreboard")
	seedCount    = flag.Int("score.count", len(kinds), "the number of its scenarios")
	onlyKind     = flag.String("score.kind", "", "run only the scenarios with a neighbor or fault whose name contains this text")
	useReference = flag.Bool("score.reference", false, "score the reference balancer instead of mpreg")
)

// shortcomings returns a text for each column in which the victim of s falls short.
func shortcomings(t *testing.T, s *scenario) []string {
	if s.kinds[0].uneven != nil {
		return unevenShortcomings(t, s)
	}
	got := run(t, s, true, *useReference)
	if own := s.kinds[0].judge; own != nil {
		return own(s, got)
	}
	return judge(s, got, run(t, s, false, *useReference || s.has("none")))
}

// TestScoreboard checks that a workload with ample healthy capacity, the victim, does not suffer from its neighbors or from partly
// broken providers. It runs each scenario twice: disturbed, and as a baseline without the neighbors and the broken providers.
// It also checks that routing does no harm to healthy clusters; see uneven_test.go.
//
// A seed fixes a scenario and its calls, but not the balancer's random choices, so one scenario in forty may fall short. With
// few seeds that could still fail the test by chance, so there a scenario counts only if it falls short three times in a row.
// Fix the policy and not the seeds: other seeds and other kinds of trouble must do as well.
func TestScoreboard(t *testing.T) {
	testkit.SkipIfShort(t, "half a minute")
	testkit.Large(t)
	defer debug.SetGCPercent(debug.SetGCPercent(400))
	runs := 1 + when(*seedCount < 100, 2)
	board := scoreboard{counts: map[[2]string]int{}}
	t.Run("seed", func(t *testing.T) {
		for i := range *seedCount {
			s := generate(uint64(*firstSeed + i))
			if !s.has(*onlyKind) {
				continue
			}
			t.Run(strconv.FormatUint(s.seed, 10), func(t *testing.T) {
				t.Parallel()
				texts := shortcomings(t, s)
				for n := 1; n < runs && cmp.Or(texts...) != ""; n++ {
					texts = shortcomings(t, s)
				}
				board.add(s, texts)
			})
		}
	})
	t.Log(board.String())
	if short, all := board.counts[[2]string{"all", "short"}], board.counts[[2]string{"all", "run"}]; short > all/40 {
		t.Errorf("%d of %d scenarios fall short", short, all)
	}
}

// A scoreboard counts, for each kind, the scenarios that were run, those that fall short, those of them that had a further
// neighbor, and in what they fall short.
type scoreboard struct {
	mu      sync.Mutex
	counts  map[[2]string]int // by row and column
	details strings.Builder
}

func (b *scoreboard) add(s *scenario, texts []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	text, name, mixed := strings.Join(texts, ""), s.kinds[0].name, len(s.kinds) > 1
	for _, row := range []string{name, "all"} {
		b.counts[[2]string{row, "run"}]++
		b.counts[[2]string{row, "short"}] += when(text != "", 1)
		b.counts[[2]string{row, "mixed"}] += when(text != "" && mixed, 1)
		for c, text := range texts {
			b.counts[[2]string{row, columns[c]}] += when(text != "", 1)
		}
	}
	if text != "" {
		name += when(mixed, " + "+s.kinds[len(s.kinds)-1].name)
		var setup any = s.victim
		if s.kinds[0].uneven != nil {
			setup = s.fleet
		}
		fmt.Fprintf(&b.details, "\n%d %s: %s\n    %+v", s.seed, name, strings.TrimSuffix(text, "; "), setup)
	}
}

func (b *scoreboard) String() string {
	var table strings.Builder
	for _, k := range slices.Concat([]kind{{}}, kinds, []kind{{name: "all"}}) {
		fmt.Fprintf(&table, "\n%-26s", k.name)
		for _, column := range append([]string{"run", "short", "mixed"}, columns...) {
			fmt.Fprintf(&table, "%8s", cmp.Or(when(k.name == "", column), strconv.Itoa(b.counts[[2]string{k.name, column}])))
		}
	}
	return b.details.String() + table.String()
}
