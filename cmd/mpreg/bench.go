package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/cmd/mpreg/internal/screen"
)

type benchCommand struct {
	Callers uint16  `default:"16" placeholder:"N" help:"Maximum number of concurrent calls. [default: ${default}]"`
	For     timeout `placeholder:"TIME" help:"How long to send calls. [default: 5s, unless --count is set]"`
	Count   uint32  `short:"c" placeholder:"N" help:"Stop after this many calls."`
	Rate    float64 `placeholder:"N" help:"Calls to start per second. [default: unlimited]"`
	callFlags
	target
	Fun  string   `arg:"" optional:"" default:"echos" help:"Function name. [default: ${default}]"`
	Args []string `arg:"" optional:"" name:"arg" help:"Arguments. Each is parsed as JSON, or else sent as a string."`
}

// Help shows what the flags don't.
func (*benchCommand) Help() string {
	return `Every call really runs the function. All calls share one connection. An uncounted warm-up call is sent first; if it fails, the benchmark does not start. A call fails if it has no response within --timeout. SIGINT stops the benchmark and prints the summary. The exit status is 1 if any call failed.

With --rate, latency is measured from each call's scheduled start, so it includes time spent waiting for a free caller.

  mpreg bench
  mpreg bench predict '[1, 2.5]' --loc gpu --callers 64 --for 30s
  mpreg bench search deadline --rate 200 -o json`
}

// Run makes the calls, and sums them up.
func (c *benchCommand) Run(ctx context.Context, std stdio) error {
	switch {
	case c.Callers == 0:
		return usageError{errors.New("--callers must be at least 1")}
	case c.Rate != 0 && c.Rate < 0.001 || math.IsNaN(c.Rate):
		return usageError{errors.New("--rate must be at least 0.001 calls per second")}
	case c.For == 0 && c.Count == 0:
		c.For = timeout(5 * time.Second)
	}
	client, args, err := c.prepare(&c.target, c.Fun, c.Args)
	if err != nil {
		return err
	}
	defer client.Close()
	limited := client.With(mpreg.Timeout(c.limit()))
	call := func(ctx context.Context) error {
		_, err := limited.Call(ctx, c.Fun, args...)
		return err
	}
	if err := c.patiently(ctx, client, call); err != nil {
		return c.failed(err, false)
	}
	result := c.load(ctx, call)
	if err := c.print(std.out, result, screen.PlainPicture(result.picture())); err != nil || result.Failed == 0 {
		return err
	}
	return fmt.Errorf("%d of %d calls failed", result.Failed, result.Calls)
}

// load makes calls until the time or the count is reached, and waits for their ends.
func (c *benchCommand) load(ctx context.Context, call func(context.Context) error) *benchResult {
	result := &benchResult{Function: c.Fun, Callers: c.Callers, Errors: map[string]*errorCount{}, took: histogram{steps: 32}}
	start := time.Now()
	var begun atomic.Int64
	var callers sync.WaitGroup
	for range c.Callers {
		callers.Go(func() {
			for {
				since, ok := c.turn(ctx, start, begun.Add(1)-1)
				if !ok {
					return
				}
				if err := call(ctx); ctx.Err() == nil { // a call that a signal has cut says nothing
					result.note(time.Since(since), err)
				}
			}
		})
	}
	callers.Wait()
	elapsed := time.Since(start)
	if c.Rate > 0 { // the last call has its interval too
		elapsed = max(elapsed, screen.Seconds(float64(result.Calls)/c.Rate))
	}
	result.close(elapsed)
	return result
}

// turn waits until call number n is due. It returns from when the time of the call counts, or false if the call
// is not to be made.
func (c *benchCommand) turn(ctx context.Context, start time.Time, n int64) (since time.Time, ok bool) {
	now := time.Since(start)
	due := now
	if c.Rate > 0 {
		due = screen.Seconds(float64(n) / c.Rate)
	}
	switch {
	case ctx.Err() != nil, c.Count > 0 && n >= int64(c.Count), c.For > 0 && max(now, due) >= time.Duration(c.For):
		return since, false
	case due <= now:
		return start.Add(due), true
	}
	ok = tick(ctx, time.After(due-now))
	return time.Now(), ok // a timer that fires late is no fault of the cluster
}

// benchResult sums up calls. Rate and times are those of the calls that succeeded: refusals are fast, and would
// make a cluster that is full look well.
type benchResult struct {
	Function  string                 `json:"function"`
	Callers   uint16                 `json:"callers"`
	Seconds   float64                `json:"seconds"`
	Calls     int64                  `json:"calls"`
	Failed    int64                  `json:"failed"`
	Rate      float64                `json:"served_per_second"`
	P50       float64                `json:"p50_ms"`
	P90       float64                `json:"p90_ms"`
	P99       float64                `json:"p99_ms"`
	Max       float64                `json:"max_ms"`
	Histogram []bucket               `json:"histogram"`
	Errors    map[string]*errorCount `json:"errors"` // by the name of their code

	mu   sync.Mutex // for note
	took histogram
}

// errorCount counts the calls that failed with one code.
type errorCount struct {
	Calls int64  `json:"calls"`
	First string `json:"first"` // message
}

// note counts a call that has ended.
func (r *benchResult) note(took time.Duration, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.Calls++
	if err == nil {
		r.took.note(took)
		r.Max = max(r.Max, screen.Milliseconds(took))
		return
	}
	r.Failed++
	e, ok := errors.AsType[*mpreg.Error](err)
	if !ok {
		e = mpreg.Errorf(mpreg.Failed, "%v", err)
	}
	code := e.Code.String()
	r.Errors[code] = cmp.Or(r.Errors[code], &errorCount{First: e.Message})
	r.Errors[code].Calls++
}

// close computes the figures when all calls have ended.
func (r *benchResult) close(elapsed time.Duration) {
	r.Seconds = max(elapsed, 1).Seconds()
	r.Rate = float64(r.Calls-r.Failed) / r.Seconds
	quantile := func(share float64) float64 { return min(screen.Milliseconds(r.took.quantile(share)), r.Max) }
	r.P50, r.P90, r.P99 = quantile(0.5), quantile(0.9), quantile(0.99)
	r.Histogram = r.took.buckets(12)
}

// mergeByLabel merges adjacent buckets whose bounds round to the same text.
func mergeByLabel(buckets []bucket) (merged []bucket) {
	for _, b := range buckets {
		if last := len(merged) - 1; last >= 0 && screen.BriefMS(merged[last].Below) == screen.BriefMS(b.Below) {
			b.Calls += merged[last].Calls
			merged = merged[:last]
		}
		merged = append(merged, b)
	}
	return merged
}

func (r *benchResult) picture() []screen.Row {
	line := func(format string, args ...any) screen.Row {
		return screen.Row{screen.Plain.Of(fmt.Sprintf(format, args...))}
	}
	picture := []screen.Row{line("%s to %s in %s, concurrency %d: %s successful calls/s, %d failed",
		callCount(r.Calls), r.Function, screen.Brief(screen.Seconds(r.Seconds)), r.Callers, screen.Amount(r.Rate), r.Failed)}
	if len(r.Histogram) > 0 {
		buckets := mergeByLabel(r.Histogram)
		most := slices.MaxFunc(buckets, func(a, b bucket) int { return cmp.Compare(a.Calls, b.Calls) }).Calls
		bars := []screen.Row{screen.Titles("BELOW", "CALLS", "")}
		for _, b := range buckets {
			length := int((50*b.Calls + most - 1) / most) // a single call shows
			bars = append(bars, screen.Row{screen.Plain.Of(screen.BriefMS(b.Below)), screen.Plain.Of(strconv.FormatInt(b.Calls, 10)), screen.Plain.Of(strings.Repeat("▆", length))})
		}
		picture = append(picture, line("p50 %s  p90 %s  p99 %s  max %s", screen.BriefMS(r.P50), screen.BriefMS(r.P90), screen.BriefMS(r.P99), screen.BriefMS(r.Max)), nil)
		picture = append(picture, screen.Grid("rrl", bars, screen.Unbounded)...)
	}
	for _, code := range slices.Sorted(maps.Keys(r.Errors)) {
		picture = append(picture, nil, line("%d × %s, first error: %s", r.Errors[code].Calls, code, r.Errors[code].First))
	}
	return picture
}
