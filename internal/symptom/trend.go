package symptom

import (
	"fmt"
	"time"

	"github.com/mpreg/mpreg/internal/health"
)

// The past is an average over about pastCalls calls. The present is one over as many as have recentCases cases at the margin.
const (
	pastCalls   = 5000
	recentCases = 5
)

// A threshold says when a share has risen: it is factor times its earlier value and margin more, for at least delay.
type threshold struct {
	margin, factor float64
	delay          time.Duration
}

// harmThreshold applies to cancellations, errors and slow calls. A shorter rise may come from a restart.
var harmThreshold = threshold{margin: 0.05, factor: 1.5, delay: grace}

// A trend finds out whether more calls of a function have some outcome than used to. A few cancellations, errors or slow calls
// are normal, and a view that was just opened has seen too few calls to tell. The zero value is ready.
type trend struct {
	limit  threshold
	judged time.Time // the latest batch
	seen   time.Time // the latest batch with the outcome
	recent float64   // the share at the end of the rise

	// The calls since the share began to rise are kept out of the past, until they prove to be chance.
	past, rise health.Share
	riseBegan  time.Time
}

func (t *trend) add(now time.Time, batch health.Share, limit threshold) {
	t.limit = limit
	t.judged = now
	if batch.Part > 0 {
		t.seen = now
	}
	earlier := min(t.rise.Whole, recentCases/limit.margin)
	t.recent += (batch.Ratio() - t.recent) * batch.Whole / (batch.Whole + earlier)
	if t.rise.Whole == 0 {
		t.riseBegan = now
	}
	t.rise = t.rise.Plus(batch)
	t.learn(now, max(t.recent, batch.Ratio()) < t.past.Ratio()+t.margin()/2)
}

// learn ends a rise that has subsided, is chance, or has become usual.
func (t *trend) learn(now time.Time, subsided bool) {
	switch {
	case !t.hasRisen() && (subsided || t.rise.Whole >= t.past.Whole):
		t.setPast(t.past.Plus(t.rise))
	case now.Sub(t.riseBegan) >= memory:
		t.setPast(t.rise)
	case !subsided:
		return
	}
	t.rise = health.Share{}
}

func (t *trend) setPast(past health.Share) {
	t.past = past
	if past.Whole > pastCalls {
		t.past = health.Share{Part: t.past.Ratio() * pastCalls, Whole: pastCalls}
	}
}

func (t *trend) margin() float64 { return t.limit.margin + (t.limit.factor-1)*t.past.Ratio() }

func (t *trend) hasRisen() bool {
	return t.rise.Ratio() >= t.past.Ratio()+t.margin() && t.rise.Exceeds(t.past)
}

// isUp reports whether the share has risen, and has stayed there until now.
func (t *trend) isUp(now time.Time) bool {
	brief := t.seen.Sub(t.riseBegan) < t.limit.delay
	ended := t.judged.Sub(t.seen) >= verdictLife/2 || now.Sub(t.judged) >= verdictLife
	return t.hasRisen() && !brief && !ended
}

// describe words a rise. outcome is what the calls do.
func (t *trend) describe(outcome string) string {
	return fmt.Sprintf("%.0f%% of its calls %s, against %.0f%% before.", 100*t.rise.Ratio(), outcome, 100*t.past.Ratio())
}
