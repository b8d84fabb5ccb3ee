package symptom

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/mpreg/mpreg/internal/health"
	"github.com/mpreg/mpreg/internal/observe"
)

const (
	// A baseline is used once it has minBaseline calls, and is compared with batches of at least minBatch.
	minBaseline = 20
	minBatch    = 8

	// usualShare of the calls take at most the usual time. It is high, so that a mix of short and long calls is not slow.
	usualShare = 0.9

	// An outlier is much slower than tailShare of the earlier calls.
	tailShare = 0.99

	// memory is how long slower calls take to become usual, and how long earlier calls take to lose half their weight.
	memory = time.Hour

	// verdictLife is how long a function that is no longer called stays slow.
	verdictLife = 2 * time.Minute

	// minSpacing limits the work that frequent readers cause.
	minSpacing = time.Second
)

// baselines holds the past of some functions, by registration and shard. The zero value is ready.
type baselines struct {
	entries  map[string]*baseline
	updated  time.Time
	symptoms []health.Symptom // as of then
}

type baseline struct {
	past    health.Histogram
	created time.Time
	learned time.Time // when a batch was last added to past
	halved  time.Time
	counted calls // up to the latest batch

	median    time.Duration // of the latest batch
	judged    time.Time
	slowSince time.Time // zero unless that was slow

	canceled, failed, outliers trend
	excess                     trend // of errors over what is normal, because a bad release fails from its start
	streak                     streak
}

// calls counts the calls of a function by their outcome.
type calls struct {
	took             health.Histogram
	canceled, failed int64
}

// since returns the calls that have followed earlier.
func (c calls) since(earlier calls) calls {
	took, ok := c.took.Minus(earlier.took)
	if !ok { // the function was registered again
		return c
	}
	return calls{took, c.canceled - earlier.canceled, c.failed - earlier.failed}
}

func (c calls) share(n int64) health.Share {
	return health.Share{Part: float64(n), Whole: float64(c.took.Count())}
}

// update reads the node's activity, and returns the functions that do worse than before.
func (b *baselines) update(now time.Time, activity func() []observe.Activity) []health.Symptom {
	if now.Sub(b.updated) < minSpacing {
		return b.symptoms
	}
	before := b.entries
	*b = baselines{entries: make(map[string]*baseline, len(before)), updated: now}
	list := activity()
	for i := range list {
		parts := list[i].Shards
		if len(parts) == 0 {
			parts = list[i : i+1]
		}
		for k := range parts {
			a := &parts[k]
			key := strings.Join(slices.Concat([]string{a.Name}, list[i].Locs, a.Locs), "\x00")
			entry := before[key]
			if entry == nil {
				entry = &baseline{created: now, halved: now}
			}
			entry.add(now, calls{a.Took, a.Canceled + a.Late, a.Failed - a.Canceled})
			entry.streak.add(now, a)
			b.entries[key] = entry
			for _, s := range []health.Symptom{entry.failures(now, a), entry.cancellations(now, a), entry.slowness(now, a)} {
				if s.Kind != "" {
					s.Subject, s.Function, s.Locs = a.Name, a.Name, a.Locs
					b.symptoms = append(b.symptoms, s)
				}
			}
		}
	}
	return b.symptoms
}

// usual returns the time that most calls have stayed below, or 0 if that is not known yet.
func (b *baseline) usual() time.Duration {
	if b.past.Count() < minBaseline {
		return 0
	}
	return b.past.Quantile(usualShare)
}

// add judges the calls since the latest batch, if there are enough.
func (b *baseline) add(now time.Time, all calls) {
	batch := all.since(b.counted)
	if batch.took.Count() < minBatch {
		return
	}
	b.counted = all
	b.canceled.add(now, batch.share(batch.canceled), harmThreshold)
	b.failed.add(now, batch.share(batch.failed), harmThreshold)
	b.excess.past = health.Share{Part: health.ApplicationErrorShare * pastCalls, Whole: pastCalls}
	b.excess.add(now, batch.share(batch.failed), threshold{margin: 0.02, factor: 1, delay: grace})
	b.outliers.add(now, batch.share(b.countOutliers(batch.took)), harmThreshold)
	b.median = batch.took.Median()
	b.judged = now
	usual := b.usual()
	if usual == 0 || !health.IsSlow(b.median, usual) {
		b.slowSince = time.Time{}
	} else if b.slowSince.IsZero() {
		b.slowSince = now
	}
	b.learn(now, batch.took, usual)
}

// countOutliers ignores calls that are too long to have ended while the past was recorded, as some streams are.
func (b *baseline) countOutliers(took health.Histogram) int64 {
	if b.usual() == 0 {
		return 0
	}
	return took.Between(b.outlierFrom(), b.learned.Sub(b.created)/4)
}

func (b *baseline) outlierFrom() time.Duration { return health.SlowFrom(b.past.Quantile(tailShare)) }

// learn adds a batch to the past, unless it is slower: a growing queue would take the baseline with it.
func (b *baseline) learn(now time.Time, batch health.Histogram, usual time.Duration) {
	switch {
	case usual == 0 || b.median <= 2*usual && b.outliers.rise.Part == 0:
		b.past = b.past.Plus(batch)
	case now.Sub(b.learned) >= memory:
		b.past = slices.Clone(batch)
	default:
		return
	}
	b.learned = now
	if now.Sub(b.halved) >= memory && b.past.Count() >= 4*minBaseline {
		for i := range b.past {
			b.past[i] /= 2
		}
		b.halved = now
	}
}

// failures, cancellations and slowness each return a symptom, which is zero if there is none.
func (b *baseline) failures(now time.Time, a *observe.Activity) (s health.Symptom) {
	switch {
	case b.streak.isSparse(now):
		s.Kind = health.Down
		s.Summary = "Every call of " + a.Name + " fails"
		s.Detail = fmt.Sprintf("%d in a row have failed.", b.streak.length)
		s.Since = b.streak.first
	case b.failed.isUp(now) && b.failed.rise.Ratio() > health.ApplicationErrorShare:
		s.Kind = health.Failing
		s.Summary = a.Name + " fails"
		s.Detail = b.failed.describe("end with an error")
		s.Since = b.failed.riseBegan
	case b.excess.isUp(now) && b.failed.past.Ratio() > health.ApplicationErrorShare:
		s.Kind = health.Failing
		s.Summary = a.Name + " fails"
		s.Detail = fmt.Sprintf("%.0f%% of its calls end with an error.", 100*b.excess.rise.Ratio())
	}
	return s
}

func (b *baseline) cancellations(now time.Time, a *observe.Activity) (s health.Symptom) {
	if b.canceled.isUp(now) {
		s.Kind = health.Canceled
		s.Summary = "Callers give up on " + a.Name
		s.Detail = b.canceled.describe("are canceled or disconnected, by them or a proxy")
		s.Since = b.canceled.riseBegan
	}
	return s
}

func (b *baseline) slowness(now time.Time, a *observe.Activity) (s health.Symptom) {
	usual, oldest := b.usual(), time.Duration(a.OldestMS*float64(time.Millisecond))
	switch {
	case !b.slowSince.IsZero() && now.Sub(b.judged) < verdictLife:
		s.Kind = health.Slow
		s.Summary = a.Name + " is slower than before"
		s.Detail = fmt.Sprintf("Its median is %s, and most earlier calls took under %s.", health.Duration(b.median), health.Duration(usual))
		if a.Running > 1 {
			s.Detail += fmt.Sprintf(" %d calls are running or queued.", a.Running)
		}
		s.Since = b.slowSince
	case usual > 0 && health.IsHung(oldest, usual):
		s.Kind = health.Hung
		s.Summary = a.Name + " may be hung"
		s.Detail = fmt.Sprintf("A call has made no progress for %s, and most earlier ones took under %s.",
			health.Duration(oldest), health.Duration(usual))
	case b.outliers.isUp(now):
		s.Kind = health.Slow
		s.Summary = a.Name + " is slower than before"
		s.Detail = b.outliers.describe("take over " + health.Duration(b.outlierFrom()))
		s.Since = b.outliers.riseBegan
	}
	return s
}
