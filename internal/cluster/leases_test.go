package cluster

import (
	"slices"
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/wire"
)

func TestRecentReleasesAreRepeatedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var recent recentReleases
		check := func(when string, want ...wire.Token) {
			t.Helper()
			if got := recent.take(); !slices.Equal(got, want) {
				t.Errorf("%s: got %v, want %v", when, got, want)
			}
		}
		for id := range byte(3) {
			testkit.Pass(releaseMemory)
			recent.add([]wire.Token{{id}})
		}
		check("after three periods", wire.Token{1}, wire.Token{2})
		check("a second time")
		recent.add([]wire.Token{{3}})
		testkit.Pass(2 * releaseMemory)
		check("long after the last release")
	})
}
