package testkit

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// UpgradeSteps are the steps of docs/UPGRADING.md, each on one line. The checks against the previous release accept a
// difference only if it has one, so that no break goes unannounced.
type UpgradeSteps []string

// ReadUpgradeSteps returns the steps from the previous release.
func ReadUpgradeSteps(t testing.TB) UpgradeSteps {
	t.Helper()
	page, err := os.ReadFile(Root("docs", "UPGRADING.md"))
	Must(t, err)
	release := Release(t)[:8]
	steps, ok := ParseUpgradeSteps(string(page), release)
	if !ok {
		t.Fatalf("docs/UPGRADING.md has no section \"From `%s`\"", release)
	}
	return steps
}

var upgradeStep = regexp.MustCompile(`(?m)^- (\*\*.*(?:\n+  .*)*)`)

// ParseUpgradeSteps returns the list items that begin in bold, from the heading of release on. ok is false if the page
// lacks that heading.
func ParseUpgradeSteps(page, release string) (steps UpgradeSteps, ok bool) {
	_, section, ok := strings.Cut(page, "\n## From `"+release+"`")
	for _, match := range upgradeStep.FindAllStringSubmatch(section, -1) {
		steps = append(steps, strings.Join(strings.Fields(match[1]), " "))
	}
	return steps, ok
}

// Mention reports whether a step has name as a code span.
func (s UpgradeSteps) Mention(name string) bool {
	return slices.ContainsFunc(s, func(step string) bool { return strings.Contains(step, "`"+name+"`") })
}

// Openings returns the bold words with which each step begins.
func (s UpgradeSteps) Openings() (openings []string) {
	for _, step := range s {
		openings = append(openings, strings.Split(step, "**")[1])
	}
	return openings
}
