package main

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"github.com/mpreg/mpreg/internal/testkit"
)

var recordRelease = flag.Bool("release.record", false, "write the facts of today's command line to testdata/released.txt, for a release")

// TestReleased checks that a script for the previous release's command line works with today's. testdata/released.txt
// has one fact a line. What was accepted ("may") stays so, and no more is demanded ("must"), unless an upgrade step
// names the command or flag.
func TestReleased(t *testing.T) {
	var out bytes.Buffer
	line, err := parse(t.Context(), []string{"complete"}, stdio{out: &out, err: &out})
	if err != nil {
		t.Fatal(err)
	}
	today := factsOf(line.Model.Node, "mpreg")
	const file = "testdata/released.txt"
	if *recordRelease {
		testkit.Must(t, os.WriteFile(file, []byte(strings.Join(today, "\n")+"\n"), 0o600))
	}
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	released := strings.Split(strings.TrimSpace(string(text)), "\n")
	steps := testkit.ReadUpgradeSteps(t)
	wantStep := func(change, fact string) {
		if subject := subjectOf(fact); !steps.Mention(subject) {
			t.Errorf("%s: %s. Undo that, or add a step with `%s` to docs/UPGRADING.md", change, fact, subject)
		}
	}
	for _, fact := range released {
		if strings.HasPrefix(fact, "may ") && !slices.Contains(today, fact) {
			wantStep("no longer true", fact)
		}
	}
	for _, fact := range today {
		if strings.HasPrefix(fact, "must ") && !slices.Contains(released, fact) && concerns(fact, released) {
			wantStep("newly demanded", fact)
		}
	}
}

// subjectOf returns the flag that a fact is about, or else its command.
func subjectOf(fact string) string {
	_, fact, _ = strings.Cut(fact, " ")
	command, rest, _ := strings.Cut(fact, ": ")
	if name, _, _ := strings.Cut(rest, " "); strings.HasPrefix(name, "--") {
		return name
	}
	return command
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
