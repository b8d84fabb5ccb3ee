package main

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

func TestMeasureCallsAtLeastOnce(t *testing.T) {
	end := make(chan struct{})
	close(end)
	for _, callers := range []int{1, 3} {
		var calls atomic.Int64
		count := func(context.Context) error { calls.Add(1); return nil }
		s, err := measure(t.Context(), end, slices.Repeat([]operation{count}, callers)...)
		if err != nil || s.Calls != callers || calls.Load() != int64(callers) {
			t.Errorf("%d callers made %d calls, counted as %d, %v", callers, calls.Load(), s.Calls, err)
		}
		if timed := s.Worst > 0; !timed {
			t.Errorf("%d callers: the worst call took %v", callers, s.Worst)
		}
	}
}

func TestMeasureUntilEnd(t *testing.T) {
	end := make(chan struct{})
	n := 0
	s, err := measure(t.Context(), end, func(context.Context) error {
		if n++; n == 10 {
			close(end)
		}
		return nil
	})
	if err != nil || s.Calls != 10 {
		t.Errorf("%d calls, %v, want 10", s.Calls, err)
	}
	if s.P50 > s.P99 || s.P99 > s.Worst {
		t.Errorf("p50 %v, p99 %v, worst %v", s.P50, s.P99, s.Worst)
	}
}

// TestMeasureFails: if one of many callers fails, the others end too, although
// end is not closed.
func TestMeasureFails(t *testing.T) {
	boom := errors.New("boom")
	var calls atomic.Int64
	op := func(context.Context) error {
		if calls.Add(1) == 100 {
			return boom
		}
		return nil
	}
	_, err := measure(t.Context(), nil, slices.Repeat([]operation{op}, 4)...)
	if !errors.Is(err, boom) {
		t.Errorf("got %v, want %v", err, boom)
	}
}

func TestMeasureCountsAllocations(t *testing.T) {
	end := make(chan struct{})
	n := 0
	var kept []byte
	s, err := measure(t.Context(), end, func(context.Context) error {
		kept = make([]byte, 1<<20)
		if n++; n == 8 {
			close(end)
		}
		return nil
	})
	if err != nil || len(kept) == 0 {
		t.Fatal(err)
	}
	if got := s.Client.Bytes; got < 8<<20 {
		t.Errorf("%d bytes for 8 MiB", got)
	}
	if s.Client.Mallocs < 8 {
		t.Errorf("%d allocations for 8", s.Client.Mallocs)
	}
}

// TestInterleave also shows that each round starts with a different probe.
func TestInterleave(t *testing.T) {
	var order strings.Builder
	var a, b, c series
	as := func(name string, samples *series) probe {
		return probe{name, samples, func(context.Context) (sample, error) {
			order.WriteString(name)
			return sample{Calls: order.Len()}, nil
		}}
	}
	if err := interleave(t.Context(), 4, []probe{as("a", &a), as("b", &b), as("c", &c)}); err != nil {
		t.Fatal(err)
	}
	if got, want := order.String(), "abcbaccabacb"; got != want {
		t.Errorf("ran %s, want %s", got, want)
	}
	var calls []int
	for _, s := range a {
		calls = append(calls, s.Calls)
	}
	if want := []int{1, 5, 8, 10}; !slices.Equal(calls, want) {
		t.Errorf("samples of %v calls, want %v", calls, want)
	}
	boom := errors.New("boom")
	fails := probe{"d", &a, func(context.Context) (sample, error) { return sample{}, boom }}
	err := interleave(t.Context(), 2, []probe{fails})
	if !errors.Is(err, boom) || err.Error() != "d, round 1 of 2: boom" {
		t.Errorf("got %v, want %v and %q", err, boom, "d, round 1 of 2: boom")
	}
}

func TestPercentile(t *testing.T) {
	hundred := make([]time.Duration, 100)
	for i := range hundred {
		hundred[i] = time.Duration(i + 1)
	}
	for _, row := range []struct {
		sorted []time.Duration
		p      int
		want   time.Duration
	}{
		{hundred, 50, 50},
		{hundred, 99, 99},
		{hundred, 100, 100},
		{hundred, 0, 1},
		{hundred[:1], 50, 1},
		{hundred[:1], 99, 1},
		{hundred[:3], 50, 2},
		{hundred[:4], 50, 2},
		{hundred[:4], 99, 4},
	} {
		if got := percentile(row.sorted, row.p); got != row.want {
			t.Errorf("percentile %d of %d: got %d, want %d", row.p, len(row.sorted), got, row.want)
		}
	}
}

func TestMedian(t *testing.T) {
	calls := func(s sample) float64 { return float64(s.Calls) }
	for _, row := range []struct {
		samples series
		want    float64
	}{
		{nil, 0},
		{series{{Calls: 7}}, 7},
		{series{{Calls: 9}, {Calls: 1}, {Calls: 2}}, 2},
		{series{{Calls: 9}, {Calls: 1}, {Calls: 2}, {Calls: 5}}, 3.5},
	} {
		if got := row.samples.median(calls); got != row.want {
			t.Errorf("median of %v: got %v, want %v", row.samples, got, row.want)
		}
	}
}

func TestFigures(t *testing.T) {
	s := sample{
		Calls: 4, Elapsed: 2 * time.Second, P50: 1500 * time.Nanosecond, Transfer: 250 * time.Millisecond,
		Client: usage{Mallocs: 10, Bytes: 400, CPU: 20 * time.Microsecond},
		Server: usage{Mallocs: 20, Bytes: 100, CPU: 8 * time.Microsecond},
	}
	for name, row := range map[string]struct{ got, want float64 }{
		"rate":            {rate(s), 2},
		"p50":             {p50(s), 1.5},
		"clientAllocs":    {clientAllocs(s), 2.5},
		"serverAllocs":    {serverAllocs(s), 5},
		"clientAllocated": {clientAllocated(s), 100},
		"serverAllocated": {serverAllocated(s), 25},
		"cpu":             {cpu(s), 7},
		"transferSeconds": {transferSeconds(s), 0.25},
	} {
		if row.got != row.want {
			t.Errorf("%s: got %v, want %v", name, row.got, row.want)
		}
	}
}
