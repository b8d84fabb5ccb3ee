package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

func TestReportSelectsTheFaultsOfTheNextRun(t *testing.T) {
	at := func(line int, text string, o outcome) *fault {
		return &fault{file: "a b.go", line: line, column: 2, kind: "check", text: text, outcome: o}
	}
	earlier := []*fault{at(1, "twice", caught), at(2, "twice", survived), at(3, "moved", unreached), at(4, "x: y", untried), at(5, "gone", survived)}
	earlier[0].test = &test{binary: &binary{pkg: &pkg{ImportPath: "p"}}, name: "TestIt"}
	file := filepath.Join(t.TempDir(), "report")
	testkit.Must(t, os.WriteFile(file, []byte(report(earlier, true)), 0o600))

	var notes strings.Builder
	c := &campaign{notes: &notes}
	got, err := c.listedIn(file, []*fault{at(1, "twice", 0), at(2, "twice", 0), at(4, "x: y", 0), at(9, "moved", 0), at(10, "new", 0)})
	testkit.Must(t, err)
	if want := "check twice; check x: y; check moved"; describe(got) != want || got[0].line != 2 {
		t.Errorf("got\n%swant %q, from line 2 on", report(got, false), want)
	}
	if want := "not in the selected code: 1"; !strings.Contains(notes.String(), want) {
		t.Errorf("got the notes %q, want %q", &notes, want)
	}
}
