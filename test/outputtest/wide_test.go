package outputtest_test

import (
	"errors"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// smallMessages makes the budgets of a request small too.
var smallMessages = mpreg.Config{MaxMessageBytes: 1 << 20}

const longLoc = "%0250d"

func failedChain(tb testing.TB, n int) func() {
	s := nodetest.Serve(tb, mpreg.Config{})
	s.MustRegister("load", func() (int, error) { return 0, &stockError{"tea"} })
	r := mpreg.NewRequest()
	last := r.Add("load")
	for _, name := range numbered("step-%05d", n) {
		last = r.Add("echo", last).Named(name)
	}
	last = r.Add("echo", last).Optional(0, 0)
	client := nodetest.Connect(tb, s.URL())
	return func() {
		response, err := client.Do(tb.Context(), r)
		testkit.Must(tb, err)
		e := nodetest.AsError(tb, response.Err(last))
		stock, _ := errors.AsType[*stockError](e)
		if !strings.HasSuffix(e.Message, `" failed: input "load" failed: out of stock`) || len(e.Message) > 100 || stock == nil {
			tb.Errorf("the last command has the error %.200v", e)
		}
	}
}

func TestFailedChainIsLinear(t *testing.T) { wantLinear(t, failedChain, 100) }

func BenchmarkFailedChain(b *testing.B) { benchmark(b, failedChain, 600) }

func TestLargeErrorIsNotRepeatedForEachConsumer(t *testing.T) {
	const consumers = 200
	s := nodetest.Serve(t, smallMessages)
	for name, failure := range map[string]error{
		"message":          errors.New(strings.Repeat("x", 100<<10)),
		"data":             &stockError{strings.Repeat("x", 100<<10)},
		"beyond the limit": errors.New(strings.Repeat("x", 2<<20)),
	} {
		s.MustRegister(name, func() (int, error) { return 0, failure })
		r := mpreg.NewRequest()
		input := r.Add(name)
		for range consumers {
			r.Add("echo", input).Optional(0, 0)
		}
		var failed, eventBytes atomic.Int64
		count := mpreg.OnEvent(func(e mpreg.Event) {
			if e.Err == nil {
				return
			}
			failed.Add(1)
			eventBytes.Add(int64(len(e.Err.Error())))
			if stock, ok := errors.AsType[*stockError](e.Err); ok {
				eventBytes.Add(int64(len(stock.Item)))
			}
		})
		response, err := nodetest.Connect(t, s.URL()).With(count).Do(t.Context(), r)
		testkit.Must(t, err)
		if len(response.LeftOut) != 1+consumers || failed.Load() != 1+consumers || eventBytes.Load() > smallMessages.MaxMessageBytes {
			t.Errorf("%s: %d left out, and %d failure events of %d bytes", name, len(response.LeftOut), failed.Load(), eventBytes.Load())
		}
	}
}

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
			if !slices.Equal(response.Missing(hits), patterns) || !errors.Is(response.LeftOut[n-1].Err, mpreg.NotFound) {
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
