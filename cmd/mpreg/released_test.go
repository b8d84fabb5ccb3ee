package main

import (
	"bytes"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"
)

// TestReleased: a script that was written for a released command line works with
// today's. testdata/released.txt has a fact a line: what was accepted ("may") stays
// so, and what was demanded ("must") does not become more. With -v the test prints
// the facts that are new; the next release appends them.
func TestReleased(t *testing.T) {
	var out bytes.Buffer
	line, err := parse(t.Context(), []string{"complete"}, stdio{out: &out, err: &out})
	if err != nil {
		t.Fatal(err)
	}
	today := factsOf(line.Model.Node, "mpreg")
	text, err := os.ReadFile("testdata/released.txt")
	if err != nil {
		t.Fatal(err)
	}
	released := strings.Split(strings.TrimSpace(string(text)), "\n")
	if len(released) < 505 {
		t.Errorf("testdata/released.txt has lost lines: there are %d", len(released))
	}
	for _, fact := range released {
		if strings.HasPrefix(fact, "may ") && !slices.Contains(today, fact) {
			t.Errorf("released, and not so any more: %s", fact)
		}
	}
	for _, fact := range today {
		switch {
		case slices.Contains(released, fact):
		case strings.HasPrefix(fact, "must ") && concerns(fact, released):
			t.Errorf("not demanded by what was released: %s", fact)
		default:
			t.Logf("new: %s", fact)
		}
	}
}

// concerns reports whether a demand can fail a line that used to work: its command
// was released, and so were the flags that it is about, or it wants a new one.
func concerns(demand string, released []string) bool {
	command, rest, _ := strings.Cut(strings.TrimPrefix(demand, "must "), ": ")
	if !slices.Contains(released, "may "+command) {
		return false
	}
	if strings.HasSuffix(rest, "is given") {
		return true
	}
	for word := range strings.FieldsSeq(rest) {
		known := func(fact string) bool { return strings.HasPrefix(fact, "may "+command+": "+word+" ") }
		if strings.HasPrefix(word, "--") && !slices.ContainsFunc(released, known) {
			return false
		}
	}
	return true
}

// factsOf lists what a command, and those below it, accept and demand.
func factsOf(n *kong.Node, path string) []string {
	facts := []string{"may " + path}
	add := func(kind, format string, args ...any) {
		facts = append(facts, kind+" "+path+": "+fmt.Sprintf(format, args...))
	}
	for i, f := range n.Flags {
		name := "--" + f.Name
		add("may", "%s takes %s", name, taken(f.Value))
		if f.Short != 0 {
			add("may", "%s is also -%c", name, f.Short)
		}
		for _, alias := range f.Aliases {
			add("may", "%s is also --%s", name, alias)
		}
		for _, variable := range f.Envs {
			add("may", "%s is read from %s", name, variable)
		}
		if f.Enum != "" {
			add("must", "%s is one of a list", name)
			for _, value := range f.EnumSlice() {
				add("may", "%s can be %s", name, value)
			}
		}
		if f.Required {
			add("must", "%s is given", name)
		}
		for _, other := range n.Flags[:i] {
			if slices.ContainsFunc(f.Xor, func(group string) bool { return slices.Contains(other.Xor, group) }) {
				add("must", "%s is not used with --%s", name, other.Name)
			}
		}
	}
	for i, p := range n.Positional {
		add("may", "argument %d takes %s", i+1, taken(p))
		if p.Required {
			add("must", "argument %d is given", i+1)
		}
	}
	for _, child := range n.Children {
		facts = append(facts, factsOf(child, path+" "+child.Name)...)
	}
	return facts
}

// taken says what stands behind a flag or for an argument, and what is taken if
// nothing does.
func taken(v *kong.Value) string {
	text := "a value"
	switch {
	case v.IsBool():
		text = "no value"
	case v.IsSlice() && v.Flag == nil:
		text = "all that follows"
	case v.IsSlice() && v.Tag.Sep > 0:
		text = fmt.Sprintf("values with %q between them", v.Tag.Sep)
	case v.IsSlice():
		text = "a value each time"
	}
	if v.HasDefault {
		text += fmt.Sprintf(", %q by default", v.Default)
	}
	return text
}
