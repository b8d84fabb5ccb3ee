package testkit

import (
	"cmp"
	"os"
	"strings"
	"testing"

	"go.uber.org/goleak"
)

// Main is the end of a package's TestMain. It hides the user's settings from the tests and the programs that they
// start, runs the tests, checks for leaked goroutines, and exits.
//
// A test binary that also serves as a child process must take that role before it calls Main, which would remove the
// variables that the parent has set.
func Main(m *testing.M, options ...goleak.Option) {
	RunChild()
	IsolateEnvironment()
	goleak.VerifyTestMain(m, options...)
}

// IsolateEnvironment removes the settings that could change a test's result, or lead it to a real cluster or collector.
// Setting a variable fails only if its name is invalid, so the errors are ignored.
func IsolateEnvironment() {
	for _, entry := range os.Environ() {
		if name, _, _ := strings.Cut(entry, "="); isUserSetting(name) {
			_ = os.Unsetenv(name)
		}
	}
	// Without this variable, the CLI would read the contexts in the user's configuration directory.
	_ = os.Setenv("MPREG_CONTEXT_FILE", os.DevNull)

	// Proxies stay, because some tests download modules. But curl and Python would also use them for loopback.
	if exempt := cmp.Or(os.Getenv("no_proxy"), os.Getenv("NO_PROXY")); exempt != "*" {
		exempt = strings.TrimPrefix(exempt+",127.0.0.1,localhost", ",")
		_ = os.Setenv("no_proxy", exempt)
		_ = os.Setenv("NO_PROXY", exempt)
	}
}

// isUserSetting reports whether a variable configures mpreg, OpenTelemetry or the output of the CLI.
func isUserSetting(name string) bool {
	name = strings.ToUpper(name) // Windows ignores case, and a node warns about a setting in the wrong case
	if strings.HasPrefix(name, "MPREG_TEST_") {
		return false // it configures the tests themselves
	}
	return strings.HasPrefix(name, "MPREG_") || strings.HasPrefix(name, "OTEL_") || name == "NO_COLOR" || name == "COLUMNS"
}
