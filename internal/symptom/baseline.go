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

	// memory is how long slower calls take to become usual, and how long earlier calls take to lose half their weight.
	memory = time.Hour

	// verdictLife is how long a function that is no longer called stays slow.
	verdictLife = 2 * time.Minute

	// minSpacing limits the work that frequent readers cause.
	minSpacing = time.Second
)

// baselines holds the past latency of some functions, by registration and shard. The zero value is ready.
type baselines struct {
	entries  map[string]*baseline
	updated  time.Time
	symptoms []health.Symptom // as of then
}

type baseline struct {
	past    health.Histogram
	learned time.Time        // when a batch was last added to past
	counted health.Histogram // the calls up to the latest batch
	halved  time.Time

	median    time.Duration // of the latest batch
	judged    time.Time
	slowSince time.Time // zero unless that was slow

	cancellations cancellations
	streak        streak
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
				entry = &baseline{halved: now}
			}
			entry.add(now, a.Took)
			entry.cancellations.add(now, a)
			entry.streak.add(now, a)
			b.entries[key] = entry
			if s, found := entry.streak.symptom(now, a); found {
				b.symptoms = append(b.symptoms, s)
			}
			if s, found := entry.cancellations.symptom(now, a); found {
				b.symptoms = append(b.symptoms, s)
			}
			if s, found := entry.symptom(now, a); found {
				b.symptoms = append(b.symptoms, s)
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

// add judges the calls since the latest batch, if there are enough. took counts all calls so far.
func (b *baseline) add(now time.Time, took health.Histogram) {
	batch, ok := took.Minus(b.counted)
	if !ok { // the function was registered again
		batch = took
	}
	if batch.Count() < minBatch {
		return
	}
	b.counted = took
	b.median = batch.Quantile(0.5)
	b.judged = now
	usual := b.usual()
	if usual == 0 || !health.IsSlow(b.median, usual) {
		b.slowSince = time.Time{}
	} else if b.slowSince.IsZero() {
		b.slowSince = now
	}
	b.learn(now, batch, usual)
}

// learn adds a batch to the past, unless it is slower: a growing queue would take the baseline with it.
func (b *baseline) learn(now time.Time, batch health.Histogram, usual time.Duration) {
	switch {
	case usual == 0 || b.median <= 2*usual:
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

func (b *baseline) symptom(now time.Time, a *observe.Activity) (_ health.Symptom, found bool) {
	s := health.Symptom{Subject: a.Name, Function: a.Name, Locs: a.Locs}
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
	}
	return s, s.Kind != ""
}
