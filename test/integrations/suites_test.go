package integrations_test

import (
	"os/exec"
	"runtime/debug"
	"slices"
	"testing"

	// These imports keep the requirements of the mpregprom suite in go.mod.
	_ "github.com/prometheus/client_golang/prometheus/promhttp"

	_ "github.com/mpreg/mpreg/mpregprom"
)

// TestNewestVersions runs the integrations' own test suites. The go command starts in this
// directory, so it builds them with this module's versions.
func TestNewestVersions(t *testing.T) {
	args := []string{"test", "-count=1"}
	if info, ok := debug.ReadBuildInfo(); ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"}) {
		args = append(args, "-race")
	}
	args = append(args, "github.com/mpreg/mpreg/mpregotel", "github.com/mpreg/mpreg/mpregprom")
	cmd := exec.CommandContext(t.Context(), "go", args...)
	cmd.Env = append(cmd.Environ(), "MPREG_TEST_VERSION=v0.0.0") // as required in go.mod
	out, err := cmd.CombinedOutput()
	t.Logf("%v\n%s", cmd, out)
	if err != nil {
		t.Fatal(err)
	}
}
