package main

import (
	"strconv"
	"time"

	"github.com/mpreg/mpreg"
)

// traffic sums up the calls of a node, a function or a shard. Rates are per second.
type traffic struct {
	Calls  float64 `json:"calls_per_second"`
	Failed float64 `json:"failed_per_second"`
	P50    float64 `json:"p50_ms"`
	P99    float64 `json:"p99_ms"`

	// These are among Failed. A node has none, because it is judged by the calls that it ran.
	Unroutable float64 `json:"unroutable_per_second,omitempty"`
	Rejected   float64 `json:"rejected_per_second,omitempty"`
	TimedOut   float64 `json:"timed_out_per_second,omitempty"`
	Partial    float64 `json:"partial_per_second,omitempty"`

	Running int     `json:"running"`
	Oldest  float64 `json:"oldest_ms"`

	ran, failedRuns, late float64 // where the calls ran; cancellations are not failures
	errors                float64 // as callers got them
	took, tookEver        histogram
}

// add adds one node's figures: what has changed since before, which was span ago. If span is 0, there are no rates.
func (t *traffic) add(before, now mpreg.Activity, span time.Duration) {
	t.Running, t.Oldest = t.Running+now.Running, max(t.Oldest, now.OldestMS)
	t.took.steps, t.tookEver.steps = 1, 1
	for i, n := range now.Took {
		t.tookEver.add(i, n)
	}
	if span <= 0 {
		return
	}
	rate := func(now, before int64) float64 { return float64(max(now-before, 0)) / span.Seconds() }
	if now.Errors >= before.Errors {
		t.errors += rate(now.Errors, before.Errors)
		t.Unroutable += rate(now.Unroutable, before.Unroutable)
		t.Rejected += rate(now.Rejected, before.Rejected)
		t.TimedOut += rate(now.TimedOut, before.TimedOut)
		t.Partial += rate(now.Partial, before.Partial)
	}
	for i, n := range before.Took {
		if i >= len(now.Took) || now.Took[i] < n || now.Failed < before.Failed { // it was registered again, and counts from 0
			before = mpreg.Activity{}
			break
		}
	}
	for i, n := range now.Took {
		t.took.add(i, n)
	}
	for i, n := range before.Took {
		t.took.add(i, -n)
	}
	t.ran += rate(sum(now.Took), sum(before.Took))
	t.failedRuns += rate(now.Failed-now.Canceled, before.Failed-before.Canceled)
	t.late += rate(now.Late, before.Late)
	t.P50, t.P99 = milliseconds(t.took.quantile(0.5)), milliseconds(t.took.quantile(0.99))
}

// countRuns sets the rates to those of the calls that ran.
func (t *traffic) countRuns() {
	t.Calls, t.Failed = t.ran, t.failedRuns
	t.Unroutable, t.Rejected, t.TimedOut, t.Partial = 0, 0, 0, 0
}

// countCalls sets the rates to what callers saw. Unless every node has reported the errors of its callers, the
// failed runs are a lower bound.
func (t *traffic) countCalls(complete bool) {
	if t.Failed = t.errors; !complete {
		t.Failed = max(t.errors, t.failedRuns)
	}
	t.Calls = max(t.ran-t.failedRuns-t.late, 0) + t.Failed
}

// figures returns calls, errors and two times.
func (t *traffic) figures() row {
	figures := titles("0", "0", "-", "-")
	if t.Calls > 0 {
		figures[0] = plain.of(amount(t.Calls))
	}
	if t.Failed > 0 {
		figures[1] = red.of(amount(t.Failed))
	}
	if t.ran > 0 {
		figures[2], figures[3] = plain.of(briefMS(t.P50)), plain.of(briefMS(t.P99))
	}
	return figures
}

// backlog returns the number of running calls and the age of the oldest.
func (t *traffic) backlog() row {
	if t.Running == 0 {
		return titles("0", "-")
	}
	return row{plain.of(strconv.Itoa(t.Running)), plain.of(briefMS(t.Oldest))}
}
