package overview

import (
	"strconv"

	"github.com/mpreg/mpreg/cmd/mpreg/internal/screen"
	"github.com/mpreg/mpreg/internal/diagnosis"
)

// traffic is the figures of a node, a function or a shard, as mpreg top prints them. Rates are per second.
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
}

// runsOf returns the traffic of the calls that ran.
func runsOf(f *diagnosis.Figures) traffic {
	return traffic{
		Calls: f.Runs, Failed: f.Failures, P50: screen.Milliseconds(f.Took.Quantile(0.5)), P99: screen.Milliseconds(f.Took.Quantile(0.99)),
		Running: f.Running, Oldest: screen.Milliseconds(f.Oldest),
	}
}

// callsOf returns the traffic that callers saw.
func callsOf(f *diagnosis.Figures) traffic {
	t := runsOf(f)
	t.Calls, t.Failed = f.Calls(), f.Errors
	t.Unroutable, t.Rejected, t.TimedOut, t.Partial = f.Unroutable, f.Rejected, f.TimedOut, f.Partial
	return t
}

// figures returns calls, errors and two times.
func (t *traffic) figures() screen.Row {
	figures := screen.Titles("0", "0", "-", "-")
	if t.Calls > 0 {
		figures[0] = screen.Plain.Of(screen.Amount(t.Calls))
	}
	if t.Failed > 0 {
		figures[1] = screen.Red.Of(screen.Amount(t.Failed))
	}
	if t.P99 > 0 {
		figures[2], figures[3] = screen.Plain.Of(screen.BriefMS(t.P50)), screen.Plain.Of(screen.BriefMS(t.P99))
	}
	return figures
}

// backlog returns the number of running calls and the age of the oldest.
func (t *traffic) backlog() screen.Row {
	if t.Oldest == 0 { // there is none, or only streams that are flowing
		return screen.Titles(strconv.Itoa(t.Running), "-")
	}
	return screen.Row{screen.Plain.Of(strconv.Itoa(t.Running)), screen.Plain.Of(screen.BriefMS(t.Oldest))}
}
