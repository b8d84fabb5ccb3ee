package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/mpreg/mpreg"
)

// A result is what one run of a workload has shown.
type result struct {
	calls      int
	outcomes   map[string]int // by the result of outcomeOf
	firstError error
	took       time.Duration

	survived bool
	host     hostReport
	warnings int
}

const served = "served"

func outcomeOf(err error) string {
	e, _ := errors.AsType[*mpreg.Error](err)
	switch {
	case err == nil:
		return served
	case errors.Is(err, context.DeadlineExceeded):
		return "timed-out"
	case !errors.Is(err, mpreg.ResourceExhausted):
		return "unavailable"
	case e != nil && e.Executed == mpreg.ExecutedNo:
		return "rejected"
	}
	return "failed-after-running"
}

// meets reports whether the host has done what a workload requires: serve all of it, or survive a burst and serve a part.
func (r *result) meets(w *workload) bool {
	if w.isBurst() {
		return r.survived && r.outcomes[served] > 0
	}
	return r.survived && r.outcomes[served] == r.calls
}

func (r *result) String() string {
	if !r.survived {
		return "DIED"
	}
	var line strings.Builder
	fmt.Fprintf(&line, "served %d/%d", r.outcomes[served], r.calls)
	for _, outcome := range slices.Sorted(maps.Keys(r.outcomes)) {
		if outcome != served {
			fmt.Fprintf(&line, ", %s %d", outcome, r.outcomes[outcome])
		}
	}
	fmt.Fprintf(&line, "; start p50/p90/max %d/%d/%d ms; %.1f s; GCs %d (%d forced); CPU %.1f s; peak %d MiB; warnings %d",
		r.start(50), r.start(90), r.start(100), r.took.Seconds(), r.host.Cycles, r.host.Forced, r.host.CPU.Seconds(), r.host.PeakMiB, r.warnings)
	return line.String()
}

// start returns a percentile of the time until a function starts, in milliseconds.
func (r *result) start(percent int) int64 {
	starts := slices.Sorted(slices.Values(r.host.Starts))
	if len(starts) == 0 {
		return 0
	}
	return starts[(len(starts)-1)*percent/100].Milliseconds()
}
