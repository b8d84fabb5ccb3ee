package testkit

import (
	"os"
	"runtime"
	"testing"
)

// Measured reports whether d can be the duration of something short. It must be positive on Linux. Elsewhere it may be 0,
// because the clock of Windows can stand still for 15 ms, and that of macOS for a microsecond.
func Measured[D ~int64 | ~float64](d D) bool { return d > 0 || d == 0 && runtime.GOOS != "linux" }

// WantPrivate checks that a file exists, and that only its owner can read it. Windows has no such modes.
func WantPrivate(t testing.TB, name string) {
	t.Helper()
	info, err := os.Stat(name)
	Must(t, err)
	if runtime.GOOS != "windows" && info.Mode().Perm() != 0o600 {
		t.Errorf("%s has the mode %v, want it to be private", name, info.Mode())
	}
}
