package releasetest_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

// TestEncodings checks that both versions encode Go values with the same bytes.
func TestEncodings(t *testing.T) {
	withRelease(t, func(t *testing.T, old, today *version) {
		if diff := cmp.Diff(run(t, old.program, "encodings"), run(t, today.program, "encodings")); diff != "" {
			t.Errorf("(-released +current):\n%s", diff)
		}
	})
}
