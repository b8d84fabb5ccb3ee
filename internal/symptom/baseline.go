package symptom

import (
	"fmt"
	"iter"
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

	inherited   map[string]history // from older nodes
	inheritedAt time.Time
}

type baseline struct {
	counted calls // up to the latest batch

	latency          latency
	canceled, failed trend
	excess           trend // of errors over what is normal, because a bad release fails from its start
	streak           streak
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
	b.entries = make(map[string]*baseline, len(before))
	b.updated = now
	b.symptoms = nil
	if now.Sub(b.inheritedAt) >= memory {
		b.inherited = nil
	}
	for key, a := range partsOf(activity()) {
		entry := before[key]
		if entry == nil {
			entry = new(baseline)
		}
		entry.add(now, calls{a.Took, a.Canceled + a.Late, a.Failed - a.Canceled}, b.inherited[key])
		entry.streak.add(now, a)
		b.entries[key] = entry
		for _, s := range []health.Symptom{entry.failures(now, a), entry.cancellations(now, a), entry.slowness(now, a)} {
			if s.Kind != "" {
				s.Subject, s.Function, s.Locs = a.Name, a.Name, a.Locs
				b.symptoms = append(b.symptoms, s)
			}
		}
	}
	return b.symptoms
}

// partsOf yields each shard, and each registration that has none, with its key.
func partsOf(list []observe.Activity) iter.Seq2[string, *observe.Activity] {
	return func(yield func(string, *observe.Activity) bool) {
		for i := range list {
			parts := list[i].Shards
			if len(parts) == 0 {
				parts = list[i : i+1]
			}
			for k := range parts {
				if !yield(keyOf(list[i].Name, slices.Concat(list[i].Locs, parts[k].Locs)), &parts[k]) {
					return
				}
			}
		}
	}
}

func keyOf(function string, locs []string) string {
	return function + "\x00" + strings.Join(locs, "\x00")
}

// add judges the calls since the latest batch, if there are enough.
func (b *baseline) add(now time.Time, all calls, inherited history) {
	batch := all.since(b.counted)
	if batch.took.Count() < minBatch {
		return
	}
	b.counted = all
	b.canceled.add(now, batch.share(batch.canceled), harmThreshold)
	b.failed.add(now, batch.share(batch.failed), harmThreshold)
	b.excess.setPast(inherited.normalErrors())
	b.excess.add(now, batch.share(batch.failed), threshold{margin: 0.02, factor: 1, delay: grace})
	b.latency.add(now, batch.took, inherited)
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
	case b.excess.isUp(now) && b.failed.past.Ratio() > b.excess.past.Ratio():
		s.Kind = health.Failing
		s.Summary = a.Name + " fails"
		s.Detail = fmt.Sprintf("%.0f%% of its calls end with an error.", 100*b.excess.rise.Ratio())
		s.Since = b.excess.riseBegan
	}
	s.Critical = s.Kind == health.Failing && min(b.excess.rise.Ratio(), b.excess.recent) >= health.CriticalErrorShare
	return s
}

func (b *baseline) cancellations(now time.Time, a *observe.Activity) (s health.Symptom) {
	if b.canceled.isUp(now) {
		s.Kind = health.Canceled
		s.Summary = "Callers give up on " + a.Name
		s.Detail = b.canceled.describe("outlast their timeout, or are canceled or disconnected")
		s.Since = b.canceled.riseBegan
	}
	return s
}

func (b *baseline) slowness(now time.Time, a *observe.Activity) (s health.Symptom) {
	usual, oldest := b.latency.usual(), time.Duration(a.OldestMS*float64(time.Millisecond))
	s.Detail, s.Since = b.latency.slowdown(now)
	switch {
	case s.Detail != "":
		s.Kind = health.Slow
		s.Summary = a.Name + " is slower than before"
		if a.Running > 1 {
			s.Detail += fmt.Sprintf(" %d calls are running or queued.", a.Running)
		}
	case usual > 0 && health.IsHung(oldest, usual):
		s.Kind = health.Hung
		s.Summary = a.Name + " may be hung"
		s.Detail = fmt.Sprintf("A call has made no progress for %s, and most earlier ones took under %s.",
			health.Duration(oldest), health.Duration(usual))
	}
	return s
}
