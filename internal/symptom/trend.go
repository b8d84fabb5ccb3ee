package symptom

import (
	"fmt"
	"time"

	"github.com/mpreg/mpreg/internal/health"
	"github.com/mpreg/mpreg/internal/observe"
)

const (
	// Shares are averages over about this many calls.
	recentCalls = 100
	pastCalls   = 5000

	// The share of canceled calls must rise by excessShare, and by half of its earlier value.
	excessShare = 0.05
)

// cancellations finds out whether callers give up on a function more often than they used to. A cancellation is no error, and
// is the normal end of some streams. The zero value is ready.
type cancellations struct {
	counted health.Share // the calls up to the latest batch
	judged  time.Time
	recent  float64

	// The calls since the share began to rise are kept out of the past, until they prove to be chance.
	past, rise health.Share
	riseBegan  time.Time
}

func (c *cancellations) add(now time.Time, a *observe.Activity) {
	total := health.Share{Part: float64(a.Canceled + a.Late), Whole: float64(health.Histogram(a.Took).Count())}
	if total.Whole < c.counted.Whole { // the function was registered again
		*c = cancellations{}
	}
	batch := total.Minus(c.counted)
	if batch.Whole < minBatch {
		return
	}
	c.counted = total
	c.judged = now
	c.recent += (batch.Ratio() - c.recent) * batch.Whole / min(total.Whole, batch.Whole+recentCalls)
	if c.rise.Whole == 0 {
		c.riseBegan = now
	}
	c.rise = c.rise.Plus(batch)
	c.learn(now, max(c.recent, batch.Ratio()) < c.past.Ratio()+c.margin()/2)
}

// learn ends a rise that has subsided, is chance, or has become usual.
func (c *cancellations) learn(now time.Time, subsided bool) {
	switch {
	case !c.hasRisen() && (subsided || c.rise.Whole >= c.past.Whole):
		c.past = c.past.Plus(c.rise)
	case now.Sub(c.riseBegan) >= memory:
		c.past = c.rise
	case !subsided:
		return
	}
	c.rise = health.Share{}
	if c.past.Whole > pastCalls {
		c.past = health.Share{Part: c.past.Ratio() * pastCalls, Whole: pastCalls}
	}
}

func (c *cancellations) margin() float64 { return excessShare + c.past.Ratio()/2 }

func (c *cancellations) hasRisen() bool {
	return c.rise.Ratio() >= c.past.Ratio()+c.margin() && c.rise.Exceeds(c.past)
}

func (c *cancellations) symptom(now time.Time, a *observe.Activity) (_ health.Symptom, found bool) {
	brief := c.judged.Sub(c.riseBegan) < grace // as when a caller restarts
	if !c.hasRisen() || brief || now.Sub(c.judged) >= verdictLife {
		return health.Symptom{}, false
	}
	return health.Symptom{
		Kind: health.Canceled, Subject: a.Name, Function: a.Name, Locs: a.Locs, Summary: "Callers give up on " + a.Name, Since: c.riseBegan,
		Detail: fmt.Sprintf("They, or a proxy, cancel or disconnect from %.0f%% of its calls, against %.0f%% before.",
			100*c.rise.Ratio(), 100*c.past.Ratio()),
	}, true
}
