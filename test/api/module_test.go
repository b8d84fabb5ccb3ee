package mpreg_test

import (
	"os/exec"
	"strings"
	"testing"
)

// TestModuleRequirements checks that importing mpreg does not upgrade the libraries that services
// commonly pin. Go selects the highest version that any module requires, even if only that module's
// tests use it. Tests that need more belong in the module test/integrations.
func TestModuleRequirements(t *testing.T) {
	// docs/operations/monitoring.md and docs/operations/tracing.md promise the versions of client_golang and otel.
	// The others are what those two require.
	minimum := map[string]string{
		"github.com/prometheus/client_golang": "v1.22.0",
		"github.com/prometheus/client_model":  "v0.6.1",
		"github.com/prometheus/common":        "v0.62.0",
		"github.com/prometheus/procfs":        "v0.15.1",
		"go.opentelemetry.io/otel":            "v1.28.0",
		"go.opentelemetry.io/otel/metric":     "v1.28.0",
		"go.opentelemetry.io/otel/sdk":        "", // not at all
		"go.opentelemetry.io/otel/trace":      "v1.28.0",
		"google.golang.org/protobuf":          "v1.36.5",
	}

	cmd := exec.CommandContext(t.Context(), "go", "mod", "graph")
	cmd.Env = append(cmd.Environ(), "GOWORK=off")
	cmd.Stderr = t.Output()
	graph, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v: %v", cmd, err)
	}
	required := make(map[string]string)
	for edge := range strings.Lines(string(graph)) {
		from, to, _ := strings.Cut(strings.TrimSpace(edge), " ")
		path, version, _ := strings.Cut(to, "@")
		if path == "google.golang.org/grpc" || strings.HasPrefix(path, "google.golang.org/genproto") {
			t.Errorf("%s requires %s, which must not be in the module graph", from, to)
		}
		if from == "github.com/mpreg/mpreg" {
			required[path] = version
		}
	}
	for path, want := range minimum {
		if got := required[path]; got != want {
			t.Errorf("go.mod requires %s %q, want %q", path, got, want)
		}
	}
}
