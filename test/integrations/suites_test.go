package integrations_test

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	// These imports keep the requirements of the suites in go.mod.
	_ "github.com/prometheus/client_golang/prometheus/promhttp"

	_ "github.com/mpreg/mpreg/access"
	"github.com/mpreg/mpreg/internal/testkit"
	_ "github.com/mpreg/mpreg/mpregprom"
)

// TestNewestVersions runs the integrations' own test suites.
func TestNewestVersions(t *testing.T) {
	goTest(t, "github.com/mpreg/mpreg/mpregotel", "github.com/mpreg/mpreg/mpregprom")
}

// TestStubsConform runs the conformance suite with gRPC stubs as its caller. The file that links them in is an overlay,
// because go mod tidy would see it behind any build tag, and add gRPC to the main module.
func TestStubsConform(t *testing.T) {
	testkit.SkipIfShort(t, "building the conformance suite")
	files := struct{ Replace map[string]string }{map[string]string{
		testkit.Root("test", "conformance", "stubs_test.go"): filepath.Join("testdata", "stubs_test.go"),
	}}
	replacements, err := json.Marshal(files)
	testkit.Must(t, err)
	overlay := filepath.Join(t.TempDir(), "overlay.json")
	testkit.Must(t, os.WriteFile(overlay, replacements, 0o600))
	out := goTest(t, "-overlay", overlay, "-v", "-run", "TestConformance/^grpc-stubs,", "github.com/mpreg/mpreg/test/conformance")
	if !strings.Contains(out, "--- PASS: TestConformance/grpc-stubs,") {
		t.Errorf("no path ran:\n%s", out)
	}
}

// goTest runs tests of the main module and returns their output. The go command starts in this directory, so it builds
// them with this module's versions.
func goTest(t *testing.T, args ...string) string {
	t.Helper()
	flags := []string{"test", "-count=1"}
	if testkit.Race() {
		flags = append(flags, "-race")
	}
	cmd := exec.CommandContext(t.Context(), "go", append(flags, args...)...)
	cmd.Env = append(cmd.Environ(), "MPREG_TEST_VERSION=v0.0.0") // as required in go.mod
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %v\n%s", cmd, err, out)
	}
	return string(out)
}
