package symptom

import (
	"fmt"
	"time"

	"github.com/mpreg/mpreg/internal/health"
	"github.com/mpreg/mpreg/internal/observe"
)

const (
	// Shares are averages over about this many calls.
	recentCalls = 50
	pastCalls   = 5000

	// excessShare is how many more of the recent calls must be canceled than of the earlier ones.
	excessShare = 0.15
)

// cancellations finds out whether callers give up on a function more often than they used to. A cancellation is no error, and
// is the normal end of some streams. The zero value is ready.
type cancellations struct {
	calls, canceled int64   // so far
	recent, past    float64 // shares
	judged          time.Time
}

func (c *cancellations) add(now time.Time, a *observe.Activity) {
	total, canceled := health.Histogram(a.Took).Count(), a.Canceled+a.Late
	if total < c.calls { // the function was registered again
		*c = cancellations{}
	}
	n := float64(total - c.calls)
	if n < minBatch {
		return
	}
	share := float64(canceled-c.canceled) / n
	c.recent += (share - c.recent) * n / min(float64(total), n+recentCalls)
	if c.calls < minBaseline || share < c.past+excessShare {
		c.past += (share - c.past) * n / min(float64(total), n+pastCalls)
	} else {
		c.past += (share - c.past) * min(float64(now.Sub(c.judged))/float64(memory), 1)
	}
	c.calls = total
	c.canceled = canceled
	c.judged = now
}

func (c *cancellations) symptom(now time.Time, a *observe.Activity) (_ health.Symptom, found bool) {
	if c.recent < c.past+excessShare || now.Sub(c.judged) >= verdictLife {
		return health.Symptom{}, false
	}
	return health.Symptom{
		Kind: health.Canceled, Subject: a.Name, Function: a.Name, Locs: a.Locs, Summary: "Callers give up on " + a.Name,
		Detail: fmt.Sprintf("They cancel or disconnect from %.0f%% of its calls, against %.0f%% before.", 100*c.recent, 100*c.past),
	}, true
}
