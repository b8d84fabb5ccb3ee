package testkit_test

import (
	"slices"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

func TestParseUpgradeSteps(t *testing.T) {
	const page = "# Upgrading\n\n- **If this precedes the section,** `before`.\n\n## From `1111`\n\nText with `between`.\n\n" +
		"- **If you call\n  `mpreg.A`,** call\n\n  `mpreg.B` instead.\n- A `plain` item.\n\n### HTTP\n\n- **If you repeat it,** stop.\n"
	steps, ok := testkit.ParseUpgradeSteps(page, "1111")
	if want := []string{"If you call `mpreg.A`,", "If you repeat it,"}; !ok || !slices.Equal(steps.Openings(), want) {
		t.Errorf("got the openings %q and %t, want %q", steps.Openings(), ok, want)
	}
	for name, want := range map[string]bool{"mpreg.A": true, "mpreg.B": true, "mpreg": false, "before": false, "between": false, "plain": false} {
		if got := steps.Mention(name); got != want {
			t.Errorf("Mention(%q) = %t, want %t", name, got, want)
		}
	}
	if steps, ok := testkit.ParseUpgradeSteps(page, "2222"); ok || steps != nil {
		t.Errorf("for another release: got %q and %t, want no steps", steps, ok)
	}
}
