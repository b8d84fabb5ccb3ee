package symptom

import (
	"fmt"
	"slices"
	"time"

	"github.com/mpreg/mpreg/internal/health"
)

const (
	// usualShare of the calls take at most the usual time. It is high, so that a mix of short and long calls is not slow.
	usualShare = 0.9

	// An outlier is much slower than tailShare of the earlier calls.
	tailShare = 0.99

	// minTail is health.SlowMargin, rounded up to a bucket so that no shorter call counts.
	minTail = time.Microsecond << 16
)

var (
	// mixThreshold applies to calls that are no longer than some earlier ones, such as cache misses.
	mixThreshold = threshold{margin: 0.2, factor: 2, delay: changeAfter}

	// peerThreshold is higher, because a peer may have other callers. Its delay allows for a warm-up.
	peerThreshold = threshold{margin: 0.4, factor: 1, delay: changeAfter}
)

// A history is the calls that have ended within some time.
type history struct {
	calls
	span time.Duration
}

// A tail is the trend of the calls that are much slower than a quantile of a history.
type tail struct {
	trend
	from time.Duration
}

func (t *tail) add(now time.Time, batch health.Histogram, past history, quantile float64, limit threshold) {
	if past.took.Count() < minBaseline {
		*t = tail{}
		return
	}
	t.from = max(health.SlowFrom(past.took.Quantile(quantile)), minTail)
	longest := past.span / 4 // the history lacks most longer calls, because they had not ended
	t.setPast(past.took.Between(t.from, longest))
	t.trend.add(now, batch.Between(t.from, longest), limit)
}

// latency finds out whether a function is slower than it used to be. The zero value is ready.
type latency struct {
	past    history
	held    health.Histogram // the calls of a rise that may still prove to be chance
	created time.Time
	learned time.Time // when a batch was last added to past
	halved  time.Time

	median    time.Duration // of the latest batch
	judged    time.Time
	slowSince time.Time // zero unless that was slow

	outliers, long, overPeer tail
}

// usual returns the time that most calls have stayed below, or 0 if that is not known yet.
func (l *latency) usual() time.Duration {
	if l.past.took.Count() < minBaseline {
		return 0
	}
	return l.past.took.Quantile(usualShare)
}

// add judges a batch. inherited is the history of an older node, and may be empty.
func (l *latency) add(now time.Time, batch health.Histogram, inherited history) {
	if l.created.IsZero() {
		l.created = now
		l.halved = now
	}
	l.outliers.add(now, batch, l.past, tailShare, harmThreshold)
	l.long.add(now, batch, l.past, 0.5, mixThreshold)
	l.overPeer.add(now, batch, inherited, usualShare, peerThreshold)
	l.median = batch.Median()
	l.judged = now
	usual := l.usual()
	if usual == 0 || !health.IsSlow(l.median, usual) {
		l.slowSince = time.Time{}
	} else if l.slowSince.IsZero() {
		l.slowSince = now
	}
	l.learn(now, batch, usual)
}

// learn adds a batch to the past, unless it is slower: a growing queue would take the baseline with it.
func (l *latency) learn(now time.Time, batch health.Histogram, usual time.Duration) {
	slower := usual > 0 && l.median > 2*usual || l.outliers.hasRisen() || l.long.hasRisen()
	switch {
	case slower && now.Sub(l.learned) >= memory:
		l.past.took = slices.Clone(batch)
	case slower:
		l.held = nil
		return
	case l.outliers.rise.Part+l.long.rise.Part > 0:
		l.held = l.held.Plus(batch)
		return
	default:
		l.past.took = l.past.took.Plus(l.held).Plus(batch)
	}
	l.held = nil
	l.learned = now
	l.past.span = now.Sub(l.created)
	if now.Sub(l.halved) >= memory && l.past.took.Count() >= 4*minBaseline {
		for i := range l.past.took {
			l.past.took[i] /= 2
		}
		l.halved = now
	}
}

// slowdown describes the current slowdown, or returns "".
func (l *latency) slowdown(now time.Time) (detail string, since time.Time) {
	for _, t := range []*tail{&l.overPeer, &l.long, &l.outliers} {
		if t.isUp(now) {
			detail = t.describe("take over " + health.Duration(t.from))
			since = t.riseBegan
		}
	}
	if l.slowSince.IsZero() || now.Sub(l.judged) >= verdictLife {
		return detail, since
	}
	if since.IsZero() {
		since = l.slowSince
	}
	return fmt.Sprintf("Its median is %s, and most earlier calls took under %s.", health.Duration(l.median), health.Duration(l.usual())), since
}
