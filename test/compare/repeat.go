package compare

import (
	"errors"
	"slices"
	"strconv"
)

const (
	// maxRuns is how often each version runs before a difference counts. If the versions behave alike, the chance that all
	// runs of one have lower figures than all runs of the other is 1 in 1.3 million.
	maxRuns = 12

	// excessCrashes is how many more of those runs must crash in the working tree than in the release. A crash for lack of
	// memory depends on timing, so it cannot be required of every run.
	excessCrashes = 3

	// maxRetries is how many more comparisons an entry without a difference gets, over all programs that it names.
	maxRetries = 4
)

// A Repetition compares a program whose outcomes vary from run to run.
type Repetition struct {
	// Released and Current run the program once with each version. They return nil if it has crashed.
	Released, Current func() Outcomes

	Listed List
	Name   Input       // names the program in a difference about crashes
	GiveUp func() bool // reports whether further runs are not worth their time
}

// Run runs the versions in turn, until they no longer have an unlisted difference, or for maxRuns times. A crash of the
// working tree makes it use all of those runs. If it gives up, it returns only the listed differences.
//
// A listed difference stays even if later runs blur it. Those runs are made for other differences, and one unusual figure
// in them would make its entry look unused.
func (r Repetition) Run() ([]Difference, error) {
	var released, current tally
	var listed []Difference
	for runs := 1; ; runs++ {
		released.add(r.Released())
		current.add(r.Current())
		differences := r.differences(released, current)
		_, unknown := r.Listed.Match(differences)
		for _, earlier := range listed {
			if !slices.ContainsFunc(differences, func(d Difference) bool { return d.Input == earlier.Input }) {
				differences = append(differences, earlier)
			}
		}
		listed = slices.DeleteFunc(slices.Clone(differences), func(d Difference) bool { return slices.Contains(unknown, d) })
		isSettled := len(unknown) == 0 && current.crashes == 0 && len(released.ended) > 0
		switch {
		case released.crashes == maxRuns && current.crashes == maxRuns:
			return nil, errors.New("both versions crash in every run, so nothing was compared")
		case isSettled || runs == maxRuns:
			return differences, nil
		case r.GiveUp():
			return listed, nil
		}
	}
}

func (r Repetition) differences(released, current tally) (differences []Difference) {
	if len(released.ended) > 0 && len(current.ended) > 0 {
		differences = Varying(released.ended, current.ended)
	}
	if current.crashes >= released.crashes+excessCrashes {
		crashes := Difference{r.Name + " measure=crashes", strconv.Itoa(released.crashes), strconv.Itoa(current.crashes)}
		differences = append(differences, crashes)
	}
	return differences
}

// RetryUnused compares programs again for each entry that has none of the differences found, and returns those that the
// entries have then. One unusual run can hide a real difference, and an entry for a single program has no other chance.
// An entry for more than maxRetries programs has had enough chances.
func (l List) RetryUnused(found []Difference, programs []Input, compare func(program Input) []Difference) (late []Difference) {
	known, _ := l.Match(found)
	for _, entry := range l {
		named := slices.DeleteFunc(slices.Clone(programs), func(program Input) bool { return !entry.names(program) })
		if len(known[entry]) > 0 || len(named) == 0 || len(named) > maxRetries {
			continue
		}
		for i := range maxRetries {
			if again, _ := l.Match(compare(named[i%len(named)])); len(again[entry]) > 0 {
				late = append(late, again[entry]...)
				break
			}
		}
	}
	return late
}

// A tally holds the runs of one version.
type tally struct {
	ended   []Outcomes
	crashes int
}

func (t *tally) add(run Outcomes) {
	if run == nil {
		t.crashes++
	} else {
		t.ended = append(t.ended, run)
	}
}
