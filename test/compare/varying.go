package compare

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// tolerancePercent is how far apart two figures may be and still count as equal. Even in fake time, the schedule of
// goroutines moves the end of a call by a few round trips. Zero equals only zero, so any new failure or wait counts.
const tolerancePercent = 5

// Varying is like [Exact] for outcomes that vary from run to run. Each version needs at least one run.
//
// An input differs only if the versions never had the same outcome, and, if the outcomes are counts or durations, if
// their ranges do not overlap. So further runs can remove a difference, but never add one.
func Varying(released, current []Outcomes) (differences []Difference) {
	for in := range inputsOf(slices.Concat(released, current)...) {
		was := observe(released, in)
		now := observe(current, in)
		if !was.overlaps(now) && !isMillisecondFaster(in, was, now) {
			differences = append(differences, Difference{in, was.String(), now.String()})
		}
	}
	return sorted(differences)
}

// isMillisecondFaster reports whether a duration is shorter by only one unit, which rounding can cause. Such a gain appears
// in only some runs, so the test would fail both with an entry for it and without one. A loss of one unit still counts.
func isMillisecondFaster(in Input, was, now observations) bool {
	wasLow, _, wasRange := was.bounds()
	_, nowHigh, isRange := now.bounds()
	return strings.HasSuffix(in.Get("measure"), "-ms") && wasRange && isRange && wasLow == nowHigh+1
}

// observations are the outcomes of one input in the runs of one version.
type observations []string

func observe(runs []Outcomes, in Input) observations {
	seen := make(observations, len(runs))
	for i, run := range runs {
		seen[i] = run.of(in)
	}
	return seen
}

func (o observations) overlaps(other observations) bool {
	low, high, isRange := o.bounds()
	otherLow, otherHigh, otherIsRange := other.bounds()
	if isRange && otherIsRange && 100*max(low, otherLow) <= (100+tolerancePercent)*min(high, otherHigh) {
		return true
	}
	return slices.ContainsFunc(o, func(outcome string) bool { return slices.Contains(other, outcome) })
}

// bounds returns the least and the greatest of the outcomes that are integers, and whether there is any.
func (o observations) bounds() (low, high int, ok bool) {
	var numbers []int
	for _, outcome := range o {
		if n, err := strconv.Atoi(outcome); err == nil {
			numbers = append(numbers, n)
		}
	}
	if len(numbers) == 0 {
		return 0, 0, false
	}
	return slices.Min(numbers), slices.Max(numbers), true
}

func (o observations) String() string {
	low, high, isRange := o.bounds()
	switch {
	case !isRange:
		return strings.Join(slices.Compact(slices.Sorted(slices.Values(o))), " or ")
	case low == high:
		return strconv.Itoa(low)
	}
	return fmt.Sprintf("%d to %d", low, high)
}

// These are the directions in which a figure can change.
const (
	more = "more"
	less = "less"
)

// change returns the direction of a difference that [Varying] has found, or "" if its outcomes are not figures.
func (d Difference) change() string {
	was, wasFigure := upperBound(d.Was)
	now, isFigure := upperBound(d.Now)
	switch {
	case !wasFigure || !isFigure:
		return ""
	case now > was:
		return more
	}
	return less
}

// upperBound reads what observations.String has written. A signal that is present ranks above one that is absent, as does any
// count.
func upperBound(outcome string) (n int, ok bool) {
	switch outcome {
	case Absent:
		return -1, true
	case "present":
		return 1, true
	}
	n, err := strconv.Atoi(outcome[strings.LastIndexByte(outcome, ' ')+1:])
	return n, err == nil
}
