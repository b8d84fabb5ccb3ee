package symptom

import (
	"maps"
	"slices"
	"time"

	"github.com/mpreg/mpreg/internal/health"
	"github.com/mpreg/mpreg/internal/observe"
)

const (
	maxErrorClasses = 32

	// changeAfter is how long a change must last. Unlike a failure, it may be harmless.
	changeAfter = time.Minute
)

var (
	traitThreshold = threshold{margin: 0.1, factor: 3, delay: changeAfter}
	errorThreshold = threshold{margin: 0.02, factor: 3, delay: changeAfter}
)

type sample = observe.Sample

// A profile finds out whether the calls of a workload have changed, although they are neither slow nor fail often. It includes
// those that the node forwards, so it also judges a provider that has no past of its own.
type profile struct {
	created, updated time.Time

	pending []sample
	judged  int
	usual   norms

	traits [len(traits)]change
	errors map[string]*change // by fingerprint
}

// A change is the trend of one trait or class of errors.
type change struct {
	trend
	origin origin // of the calls in the rise
}

func (c *change) add(now time.Time, found []*sample, all int, limit threshold) {
	c.trend.add(now, health.Share{Part: float64(len(found)), Whole: float64(all)}, limit)
	for _, s := range found {
		c.origin.add(s)
	}
	if c.rise.Whole == 0 {
		c.origin = origin{}
	}
}

// update judges the pending samples, if there are enough.
func (p *profile) update(now time.Time) {
	if len(p.pending) < minBatch {
		return
	}
	byError := make(map[string][]*sample)
	for i := range p.pending {
		s := &p.pending[i]
		byError[s.Error] = append(byError[s.Error], s)
	}
	p.addSuccesses(now, byError[""])
	delete(byError, "")
	p.addErrors(now, byError, len(p.pending))
	p.judged = min(p.judged+len(p.pending), pastCalls)
	p.pending = nil
	p.updated = now
}

func (p *profile) addSuccesses(now time.Time, batch []*sample) {
	if len(batch) == 0 {
		return
	}
	found := p.usual.classify(batch)
	rising := false
	for i := range p.traits {
		p.traits[i].add(now, found[i], len(batch), traitThreshold)
		rising = rising || p.traits[i].rise.Part > 0
	}
	if !rising {
		p.usual.learn(batch)
	}
}

func (p *profile) addErrors(now time.Time, byClass map[string][]*sample, all int) {
	if p.errors == nil {
		p.errors = make(map[string]*change)
	}
	for class := range byClass {
		if p.errors[class] == nil {
			p.errors[class] = &change{trend: trend{past: health.Share{Whole: float64(p.judged)}}}
		}
	}
	for class, c := range p.errors {
		c.add(now, byClass[class], all, errorThreshold)
	}
	newestFirst := slices.SortedFunc(maps.Keys(p.errors), func(a, b string) int { return p.errors[b].seen.Compare(p.errors[a].seen) })
	for _, class := range newestFirst[min(len(newestFirst), maxErrorClasses):] {
		delete(p.errors, class)
	}
}

// symptoms returns the first trait and the classes of errors that have become frequent.
func (p *profile) symptoms(now time.Time, function string) (list []health.Symptom) {
	report := func(c *change, summary, outcome, cause string) {
		if !c.isUp(now) || c.riseBegan.Sub(p.created) < changeAfter { // the first calls may be a warm-up
			return
		}
		list = append(list, health.Symptom{
			Kind: health.Changed, Subject: function + " " + summary, Function: function, Summary: function + " " + summary,
			Detail: c.describe(outcome) + c.origin.describe(), Cause: cause, Since: c.riseBegan,
		})
	}
	for i := range p.traits {
		if len(list) == 0 {
			report(&p.traits[i], traits[i].summary, traits[i].outcome, "")
		}
	}
	for class, c := range p.errors {
		report(c, "has a new or more frequent error", "end with it", class)
	}
	return list
}
