package compare

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/pelletier/go-toml/v2"
)

// An Entry describes differences that are known, and have one cause.
type Entry struct {
	Parts    []string           // the parts of the suite that find the differences
	Input    map[string]Pattern // by dimension; a dimension that is not named may have any value
	Was, Now Pattern            // each may be omitted if there is a Change
	Change   string             // "more" or "less" if only a figure that has changed in that direction matches
	Reason   string
	Step     string // the bold words with which its step in docs/UPGRADING.md begins

	File string `toml:"-"` // the name of the list
}

// A Pattern is a regular expression that must match a whole text.
type Pattern struct{ expr *regexp.Regexp }

// UnmarshalText compiles a pattern.
func (p *Pattern) UnmarshalText(text []byte) (err error) {
	p.expr, err = regexp.Compile("^(?:" + string(text) + ")$")
	return err
}

// matches reports whether the pattern matches text. An omitted pattern matches any.
func (p Pattern) matches(text string) bool { return p.expr == nil || p.expr.MatchString(text) }

func (e *Entry) String() string { return fmt.Sprintf("%s: %q", e.File, e.Reason) }

func (e *Entry) matches(d Difference) bool {
	for dimension, pattern := range e.Input {
		if !pattern.matches(d.Input.Get(dimension)) {
			return false
		}
	}
	return e.Was.matches(d.Was) && e.Now.matches(d.Now) && (e.Change == "" || e.Change == d.change())
}

// names reports whether the entry can match an input of a program, whose name has only some of the dimensions.
func (e *Entry) names(program Input) bool {
	for dimension, pattern := range e.Input {
		if value := program.Get(dimension); value != "" && !pattern.matches(value) {
			return false
		}
	}
	return true
}

func (e *Entry) validate(parts, steps []string) error {
	switch {
	case e.Reason == "":
		return errors.New("it has no reason")
	case !isSelection(e.Parts, parts):
		return fmt.Errorf("its parts are %q, want some of %q", e.Parts, parts)
	case !slices.Contains(steps, e.Step):
		return fmt.Errorf("its step is %q, want the bold opening of a step in docs/UPGRADING.md: one of %q", e.Step, steps)
	case e.Change != "" && e.Change != more && e.Change != less:
		return fmt.Errorf("its change is %q, want %q or %q", e.Change, more, less)
	case len(e.Input) == 0 || e.Change == "" && (e.Was.expr == nil || e.Now.expr == nil):
		return errors.New("it needs all of input, was and now, or input and change, or it would also hide other differences")
	case !isSelection(slices.Collect(maps.Keys(e.Input)), dimensions):
		return fmt.Errorf("its input has the dimensions %q, want some of %q", slices.Sorted(maps.Keys(e.Input)), dimensions)
	}
	return nil
}

// isSelection reports whether some has at least one element, and only elements of all.
func isSelection(some, all []string) bool {
	isUnknown := func(name string) bool { return !slices.Contains(all, name) }
	return len(some) > 0 && !slices.ContainsFunc(some, isUnknown)
}

// A List holds known differences. A difference belongs to the first entry that matches it.
type List []*Entry

// ReadList reads a TOML file. Its entries may name only the given parts, because no other would be checked. Each must
// name one of the given upgrade steps.
func ReadList(file string, parts, steps []string) (List, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	var content struct{ Difference List }
	err = toml.NewDecoder(bytes.NewReader(text)).DisallowUnknownFields().Decode(&content)
	if located, ok := errors.AsType[*toml.DecodeError](err); ok {
		return nil, fmt.Errorf("%s:\n%s", file, located.String())
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	for i, e := range content.Difference {
		if err := e.validate(parts, steps); err != nil {
			return nil, fmt.Errorf("%s: entry %d, %q: %w", file, i+1, e.Reason, err)
		}
		e.File = filepath.Base(file)
	}
	return content.Difference, nil
}

// For returns the entries for one part of the suite.
func (l List) For(part string) List {
	return slices.DeleteFunc(slices.Clone(l), func(e *Entry) bool { return !slices.Contains(e.Parts, part) })
}

// Match sorts differences by the entry that they belong to, and returns the others as unknown.
func (l List) Match(differences []Difference) (known map[*Entry][]Difference, unknown []Difference) {
	known = make(map[*Entry][]Difference)
	for _, d := range differences {
		if i := slices.IndexFunc(l, func(e *Entry) bool { return e.matches(d) }); i >= 0 {
			known[l[i]] = append(known[l[i]], d)
		} else {
			unknown = append(unknown, d)
		}
	}
	return known, unknown
}
