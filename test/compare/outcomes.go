// Package compare finds the differences between what two versions of mpreg did with the same inputs, and matches them
// with the lists of known differences. README.md describes the suite that it belongs to.
package compare

import (
	"fmt"
	"slices"
	"strings"
)

// An Input names what a program tried, as words of the form dimension=value. For example, "value=12.50 route=literal".
type Input string

// dimensions are the names that inputs and entries may use. README.md explains them.
var dimensions = []string{
	"value", "beside", "half", "field", "shape", "route", "codec", "path", "receiver", "mixed",
	"option", "workload", "host", "incident", "phase", "measure", "subject",
}

func (in Input) validate() error {
	for word := range strings.FieldsSeq(string(in)) {
		if name, _, ok := strings.Cut(word, "="); !ok || !slices.Contains(dimensions, name) {
			return fmt.Errorf("in the input %q, %q does not begin with a dimension: a name must have no spaces", in, word)
		}
	}
	return nil
}

// Get returns the value of a dimension, or "" if the input has no such dimension.
func (in Input) Get(dimension string) string {
	for word := range strings.FieldsSeq(string(in)) {
		if name, value, _ := strings.Cut(word, "="); name == dimension {
			return value
		}
	}
	return ""
}

// Outcomes holds the outcome of each input in one run of a program.
type Outcomes map[Input]string

// Absent is the outcome of an input for which a run printed nothing, such as a warning that was not logged.
const Absent = "absent"

func (o Outcomes) of(in Input) string {
	if outcome, ok := o[in]; ok {
		return outcome
	}
	return Absent
}

// Parse reads the output of a program. Each line has an input, a tab, and the outcome.
func Parse(output string) (Outcomes, error) {
	outcomes := make(Outcomes)
	for line := range strings.Lines(output) {
		input, outcome, ok := strings.Cut(strings.TrimSuffix(line, "\n"), "\t")
		if !ok {
			return nil, fmt.Errorf("the line %q has no tab between an input and its outcome", line)
		}
		if err := Input(input).validate(); err != nil {
			return nil, err
		}
		if _, repeated := outcomes[Input(input)]; repeated {
			return nil, fmt.Errorf("two inputs have the name %q, so one would hide the other", input)
		}
		outcomes[Input(input)] = outcome
	}
	return outcomes, nil
}

// A Difference is an input with its outcomes in a release and in the working tree.
type Difference struct {
	Input    Input
	Was, Now string
}

func (d Difference) String() string {
	return fmt.Sprintf("%s\n    was: %.500s\n    now: %.500s", d.Input, d.Was, d.Now)
}

// Exact returns the differences between a run of a release and one of the working tree, sorted by input.
func Exact(released, current Outcomes) (differences []Difference) {
	for in := range inputsOf(released, current) {
		if was, now := released.of(in), current.of(in); was != now {
			differences = append(differences, Difference{in, was, now})
		}
	}
	return sorted(differences)
}

// Mixed is like [Exact] for a run in which the two versions called each other. Such a run may also behave like the
// working tree alone, because Exact reports those differences already. The words of sides are added to each input.
func Mixed(released, current, mixed Outcomes, sides string) (differences []Difference) {
	for _, d := range Exact(released, mixed) {
		if d.Now != current.of(d.Input) {
			d.Input += Input(" " + sides)
			differences = append(differences, d)
		}
	}
	return differences
}

// inputsOf returns the inputs that occur in any of the runs.
func inputsOf(runs ...Outcomes) map[Input]bool {
	inputs := make(map[Input]bool)
	for _, run := range runs {
		for in := range run {
			inputs[in] = true
		}
	}
	return inputs
}

func sorted(differences []Difference) []Difference {
	slices.SortFunc(differences, func(a, b Difference) int { return strings.Compare(string(a.Input), string(b.Input)) })
	return differences
}
