package outlier

import (
	"cmp"
	"time"
)

// A provider with a cold cache is slow, and only calls can make it fast, so ejecting it would keep it cold. During a
// warm-up, a call may therefore take twice as long as the provider's longest success. Failures and hangs still count.
const (
	// A provider that appears more than minAgeGap after its oldest peer gets a warm-up. The warm-up ends once the
	// period warmUp has passed and the provider has had warmUpCalls successes, because there may be no traffic at
	// first.
	minAgeGap   = 2 * time.Second
	warmUp      = 5 * time.Minute
	warmUpCalls = 1000

	// A provider that still succeeds slowly after being ejected for rewarmAfter is not just busy, and may have lost its
	// cache. It gets another warm-up, at most once in rewarmInterval. The lost cache is only a guess, which is too
	// expensive for callers to test if a call takes maxRewarmCall or more.
	maxRewarmCall  = time.Second
	rewarmAfter    = time.Minute
	rewarmInterval = time.Hour

	// maxMiss caps the duration that is taken as the provider's longest success, so that one very long call does not
	// hide later hangs.
	maxMiss = 5 * time.Second
)

// warmUpAllowance returns how long the call may take if its provider is warming up, and otherwise 0. The caller
// holds the lock of the process.
func (c *Call) warmUpAllowance(now int64) time.Duration {
	f := c.provider.Function
	h := f.ensureHistory()
	peersAddedAt := cmp.Or(c.options.Norm.oldest, c.options.Alternative.Function.addedAt)
	joinedLater := f.addedAt-peersAddedAt > int64(minAgeGap)
	isNew := now-f.addedAt < int64(warmUp) || h.successes < warmUpCalls
	isRewarming := now < max(h.rewarmsUntil, c.provider.Process.rewarmsUntil)
	if (joinedLater && isNew) || isRewarming {
		return 2 * min(h.longest, maxMiss)
	}
	return 0
}

// addSlowSuccess handles an overdue but successful call that began at start. It starts another warm-up if the provider
// had been ejected for rewarmAfter by then, and has had no repeated warm-up within rewarmInterval.
func (r *record) addSlowSuccess(now, start int64) {
	e := r.ejection.Load()
	if e == nil || r.ejectedFor+start-e.since < int64(rewarmAfter) {
		return
	}
	if r.rewarmsUntil == 0 || now-r.rewarmsUntil > int64(rewarmInterval) {
		r.rewarmsUntil = now + int64(warmUp)
	}
}
