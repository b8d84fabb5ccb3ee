package engine

import "testing"

func TestResultSizeEstimate(t *testing.T) {
	var sizes resultSizes
	for i, step := range []struct{ sample, want int64 }{
		{largeResult - 1, 0},
		{largeResult, largeResult},
		{80_000, 80_000}, // rises at once
		{0, 70_000},      // decays by an eighth
		{0, 0},           // 61,250 is not large
	} {
		sizes.record("f", step.sample)
		if f, g := sizes.estimate("f"), sizes.estimate("g"); f != step.want || g != 0 {
			t.Errorf("step %d: estimates are %d and %d, want %d and 0", i, f, g, step.want)
		}
	}
}
