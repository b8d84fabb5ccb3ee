// Package allocs measures what a function allocates. Only tests import it.
//
// The counters cover the whole process, so a test that uses them must not be parallel. The race detector
// allocates too, and makes pools drop their items at random. With it, each function here runs f once,
// so that races are still found, and then skips the test.
package allocs

import (
	"runtime"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

// PerRun returns the average number of allocations in runs calls of f, as [testing.AllocsPerRun] does.
func PerRun(t testing.TB, runs int, f func()) float64 {
	t.Helper()
	skipIfRace(t, f)
	return testing.AllocsPerRun(runs, f) //nolint:forbidigo // the one permitted use
}

// Bytes returns the bytes that one call of f allocates.
func Bytes(t testing.TB, f func()) int {
	t.Helper()
	skipIfRace(t, f)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return int(after.TotalAlloc - before.TotalAlloc)
}

func skipIfRace(t testing.TB, f func()) {
	t.Helper()
	if testkit.Race() {
		f()
		t.Skip("the race detector changes what a program allocates")
	}
}
