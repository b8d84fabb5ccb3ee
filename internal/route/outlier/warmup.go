package outlier

import (
	"cmp"
	"time"
)

// A provider with a cold cache is slow, and only calls can make it fast, so ejecting it would keep it cold. During a
// warm-up, a call may therefore take twice as long as the provider's longest success. Failures and hangs still count.
const (
	// A provider that appears at least minAgeGap after its peers has a warm-up. That lasts until it has also had
	// warmUpCalls successes, because there may be no traffic at first.
	minAgeGap   = 2 * time.Second
	warmUp      = 5 * time.Minute
	warmUpCalls = 1000

	// A provider that has been slow for rewarmAfter, and so is not just busy for a moment, may have lost its cache.
	// It gets another warm-up, at most once in rewarmInterval. That is only a guess, and too expensive
	// for callers if a call takes maxRewarmCall or more.
	maxRewarmCall  = time.Second
	rewarmAfter    = time.Minute
	rewarmInterval = time.Hour

	// maxMiss limits the successes that count as cache misses, so that one very long call does not hide later hangs.
	maxMiss = 5 * time.Second
)

// warmUpAllowance returns how long the call may take if its provider is warming up, and otherwise 0. The caller
// holds the lock of the process.
func (c *Call) warmUpAllowance(now int64) time.Duration {
	f, h := c.provider.Function, c.provider.Function.open()
	peersAddedAt := cmp.Or(c.terms.Norm.oldest, c.terms.Rival.Function.addedAt)
	joinedLater := f.addedAt-peersAddedAt > int64(minAgeGap)
	isNew := now-f.addedAt < int64(warmUp) || h.successes < warmUpCalls
	isRewarming := now < max(h.rewarmsUntil, c.provider.Process.rewarmsUntil)
	if (joinedLater && isNew) || isRewarming {
		return 2 * min(h.longest, maxMiss)
	}
	return 0
}

// addSlowSuccess starts another warm-up if the provider had been ejected for long enough when the call began, at start.
func (r *record) addSlowSuccess(now, start int64) {
	e := r.ejection.Load()
	if e == nil || r.trouble+start-e.since < int64(rewarmAfter) {
		return
	}
	if r.rewarmsUntil == 0 || now-r.rewarmsUntil > int64(rewarmInterval) {
		r.rewarmsUntil = now + int64(warmUp)
	}
}
