package main

import (
	"cmp"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
)

// An outcome is what the tests made of a fault.
type outcome int

const (
	untried outcome = iota
	unreached
	survived
	caught
)

func (o outcome) String() string { return [...]string{"untried", "unreached", "survived", "caught"}[o] }

func (f *fault) position() string { return fmt.Sprintf("%s:%d:%d", f.file, f.line, f.column) }

// report returns a line for each fault that needs a review, and a summary. Survivors come last, where a terminal still
// shows them. With verbose, it also lists the caught faults.
func report(faults []*fault, verbose bool) string {
	var text strings.Builder
	counts := make(map[outcome]int)
	for _, f := range slices.SortedFunc(slices.Values(faults), func(a, b *fault) int {
		return cmp.Or(cmp.Compare(a.outcome, b.outcome), strings.Compare(a.file, b.file), a.line-b.line, a.column-b.column, a.id-b.id)
	}) {
		counts[f.outcome]++
		switch {
		case f.outcome != caught:
			fmt.Fprintf(&text, "%s: %v: %s %s\n", f.position(), f.outcome, f.kind, f.text)
		case verbose:
			fmt.Fprintf(&text, "%s: caught by %v: %s %s\n", f.position(), f.test, f.kind, f.text)
		}
	}
	fmt.Fprintf(&text, "%d faults: %d caught, %d survived, %d unreached, %d untried\n",
		len(faults), counts[caught], counts[survived], counts[unreached], counts[untried])
	return text.String()
}

var reportLine = regexp.MustCompile(`(?m)^(.+?)(:\d+:\d+): (?:untried|unreached|survived): (.+?)\r?$`)

// listedIn returns the faults that the report in a file does not list as caught.
func (c *campaign) listedIn(file string, faults []*fault) ([]*fault, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, fmt.Errorf("-only: %w", err)
	}
	lines := reportLine.FindAllStringSubmatch(string(text), -1)
	if lines == nil {
		return nil, fmt.Errorf("-only: %s lists no fault; it must be the output of an earlier run", file)
	}
	listed := make(map[*fault]bool)
	missing := 0
	for _, line := range lines {
		name, position, dropped := line[1], line[1]+line[2], line[3]
		matches := slices.DeleteFunc(slices.Clone(faults), func(f *fault) bool { return f.file != name || f.kind+" "+f.text != dropped })
		// If an edit has moved the code, any fault with its text may be the one.
		if i := slices.IndexFunc(matches, func(f *fault) bool { return f.position() == position }); i >= 0 {
			matches = matches[i : i+1]
		}
		if len(matches) == 0 {
			missing++
		}
		for _, f := range matches {
			listed[f] = true
		}
	}
	if missing > 0 {
		c.notef("faults of %s that are not in the selected code: %d", file, missing)
	}
	return slices.DeleteFunc(faults, func(f *fault) bool { return !listed[f] }), nil
}
