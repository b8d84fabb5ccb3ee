package testkit

import (
	"os"
	"runtime/debug"
	"slices"
	"testing"
)

// Race reports whether the test runs with the race detector.
func Race() bool {
	info, ok := debug.ReadBuildInfo()
	return ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
}

// Large marks a test of scale, such as many nodes or megabytes. It is [Slow], and the race detector would make it
// many times slower, so with the detector it runs only if MPREG_TEST_LARGE=race, as in the stress stage of .ci/run.
// Smaller tests must cover the same code.
func Large(t testing.TB) {
	t.Helper()
	Slow(t)
	if Race() && os.Getenv("MPREG_TEST_LARGE") != "race" {
		t.Skip("with the race detector, this large test needs MPREG_TEST_LARGE=race")
	}
}
