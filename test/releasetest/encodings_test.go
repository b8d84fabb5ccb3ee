package releasetest_test

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// TestEncodings checks that both versions encode Go values with the same bytes, except for the changes in UPGRADING.md.
func TestEncodings(t *testing.T) {
	// The release writes a json.Number in a field as text.
	asNumbers := strings.NewReplacer(`epricea1`, `eprice\x01`, `epriced1.50`, `eprice\xd9\x00\x04\x98\x02!\x18\x96`)
	withRelease(t, func(t *testing.T, old, today *version) {
		if diff := cmp.Diff(asNumbers.Replace(run(t, old.program, "encodings")), run(t, today.program, "encodings")); diff != "" {
			t.Errorf("(-released +current):\n%s", diff)
		}
	})
}
