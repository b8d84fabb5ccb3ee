package diagnosis

import (
	"strings"
	"testing"
)

func TestShardSet(t *testing.T) {
	set := newShardSet([]*shard{{locs: []string{"eu", "s=1"}}, {locs: []string{"s=2"}}})
	for locs, want := range map[string]bool{"": false, "eu": false, "s=1": false, "s=1 gpu eu": true, "us s=2": true} {
		if got := set.matches(strings.Fields(locs)); got != want {
			t.Errorf("%q matches: %v", locs, got)
		}
	}
	if set.matches([]string{strings.Repeat("x", maxMatchWork), "s=2"}) {
		t.Error("the set compares locs beyond its limit")
	}
}
