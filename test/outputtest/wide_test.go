package outputtest_test

import (
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// smallMessages makes the budgets of a request small too.
var smallMessages = mpreg.Config{MaxMessageBytes: 1 << 20}

const longLoc = "%0250d"

// unmatchedPatterns has a number of locs that grows with that of the patterns.
func unmatchedPatterns(cfg mpreg.Config) workload {
	return func(tb testing.TB, n int) func() {
		s := nodetest.Serve(tb, cfg)
		s.MustRegister("search", func() int { return 0 })
		patterns := numbered("tenant=%d/*", n)
		r := mpreg.NewRequest()
		hits := r.Add("search").At(numbered(longLoc, min(n/10, 250))...).AtEach(patterns...).Optional(0, 0)
		client := nodetest.Connect(tb, s.URL())
		return func() {
			response, err := client.Do(tb.Context(), r)
			testkit.Must(tb, err)
			if !slices.Equal(response.Missing(hits), patterns) || !errors.Is(response.LeftOut[n-1].Err, mpreg.Unavailable) {
				tb.Errorf("%d of %d patterns are missing", len(response.Missing(hits)), n)
			}
		}
	}
}

func TestUnmatchedPatternsFitResponse(t *testing.T) { unmatchedPatterns(smallMessages)(t, 2000)() }

func BenchmarkUnmatchedPatterns(b *testing.B) { benchmark(b, unmatchedPatterns(mpreg.Config{}), 250) }

// wideExplanation explains a fan-out with n inputs and 2n shards.
func wideExplanation(cfg mpreg.Config) workload {
	return func(tb testing.TB, n int) func() {
		s := nodetest.Serve(tb, cfg)
		r := mpreg.NewRequest()
		names := numbered("partition-of-the-training-set-%04d", n)
		var inputs []any
		for _, name := range names {
			inputs = append(inputs, r.Add("echo", 1).Named(name))
		}
		r.Add("store", inputs...).At("disk").AtEach(numbered("shard=%d", 2*n)...)
		client := nodetest.Connect(tb, s.URL())
		return func() {
			list, err := client.Explain(tb.Context(), r)
			testkit.Must(tb, err)
			if len(list) != 3*n+1 {
				tb.Fatalf("got %d placements", len(list))
			}
			// The last shard's inputs and locs are in its own placement, or else in that of the command.
			shard, command := list[3*n-1], list[3*n]
			if !slices.Equal(slices.Concat(shard.After, command.After)[:n], names) || len(shard.Locs)+len(command.Locs) != 2 {
				tb.Errorf("the placements end in %.300v and %.300v", shard, command)
			}
		}
	}
}

func TestWideExplanationFitsResponse(t *testing.T) {
	wideExplanation(smallMessages)(t, 3)()
	wideExplanation(smallMessages)(t, 500)()
}

func BenchmarkWideExplanation(b *testing.B) { benchmark(b, wideExplanation(mpreg.Config{}), 200) }

func TestExplanationStopsAtMessageLimit(t *testing.T) {
	s := nodetest.Serve(t, smallMessages)
	r := mpreg.NewRequest()
	r.Add("store").Named(strings.Repeat("x", 200)).AtEach(numbered("%d", 10000)...)
	_, err := s.Client().Explain(t.Context(), r)
	if !errors.Is(err, mpreg.ResourceExhausted) {
		t.Errorf("got %v, want resource_exhausted", err)
	}
}

// withQuery runs n commands with a query that applies to each.
func withQuery(query func(n int) string, want int) workload {
	return func(tb testing.TB, n int) func() {
		s := nodetest.Serve(tb, mpreg.Config{})
		s.MustRegister("one", func() int { return 1 }, numbered(longLoc, 250)...)
		var commands []object
		for _, name := range numbered("c%d", n) {
			commands = append(commands, object{"name": name, "fun": "one"})
		}
		return func() {
			if status, _, body := post(tb, s, "/run?"+query(n), object{"cmds": commands}); status != want {
				tb.Errorf("status %d: %.200s", status, body)
			}
		}
	}
}

// queries grow with the number of commands.
var queries = map[string]workload{
	"key":          withQuery(func(n int) string { return "key=" + strings.Repeat("k", n*4096/10000) }, http.StatusOK),
	"too long key": withQuery(func(n int) string { return "key=" + strings.Repeat("k", 5000+5*n) }, http.StatusRequestEntityTooLarge),
	"at":           withQuery(func(n int) string { return "at=" + strings.Join(numbered(longLoc, n/40), "&at=") }, http.StatusOK),
}

func TestQueryIsLinear(t *testing.T) {
	for name, w := range queries {
		t.Run(name, func(t *testing.T) { wantLinear(t, w, 100) })
	}
}

func BenchmarkQuery(b *testing.B) {
	for name, w := range queries {
		b.Run(name, func(b *testing.B) { benchmark(b, w, 1000) })
	}
}
