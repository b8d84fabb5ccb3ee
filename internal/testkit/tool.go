package testkit

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

// SkipIfShort skips a test under -short, which needs only Go and takes minutes. what names the tool or the
// expense that rules the test out.
func SkipIfShort(t testing.TB, what string) {
	t.Helper()
	if testing.Short() {
		t.Skipf("-short leaves out tests that need %s", what)
	}
}

// Slow marks a test that takes about a second or more, such as a simulation of a long period. -short skips it.
func Slow(t testing.TB) {
	t.Helper()
	SkipIfShort(t, "more than a second")
}

// Missing skips a test that lacks a tool, or fails it if the variable is set to "require".
func Missing(t testing.TB, variable, tool string) {
	t.Helper()
	if os.Getenv(variable) == "require" {
		t.Fatalf("%s=require, but this test lacks %s", variable, tool)
	}
	t.Skipf("this test needs %s", tool)
}

// Program returns the path of the first of the named programs that is installed. Without any, it calls
// [Missing] with the variable.
func Program(t testing.TB, variable string, names ...string) string {
	t.Helper()
	SkipIfShort(t, names[0])
	for _, name := range names {
		path, err := exec.LookPath(name)
		if err == nil {
			return path
		}
	}
	Missing(t, variable, strings.Join(names, " or "))
	return ""
}

// Browser returns the path of Chromium. Without it, the test is skipped, or fails if
// MPREG_TEST_BROWSER=require.
func Browser(t testing.TB) string {
	t.Helper()
	return Program(t, "MPREG_TEST_BROWSER", "chromium", "chromium-browser", "google-chrome")
}
