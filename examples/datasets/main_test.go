package main

import (
	"bytes"
	"context"
	"regexp"
	"strconv"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg/internal/testkit"
)

func TestMain(m *testing.M) { testkit.Main(m) }

const wantOutput = `datasets on east: ["forbes-1857"]
datasets on west: ["hubble-1929"]
predict(194.5) with loc forbes-1857 = 20.64 (ran on east)
predict(0.032) with loc hubble-1929 = -26.25 (ran on west)

Moving hubble-1929 from west to east while clients keep calling both nodes.

datasets on east: ["forbes-1857" "hubble-1929"]
datasets on west: []
predict(194.5) with loc forbes-1857 = 20.64 (ran on east)
predict(0.032) with loc hubble-1929 = -26.25 (ran on east)

Every call succeeded and returned the right prediction. Calls served:
`

// Calls enter through both nodes. Both serve the model that moves, and only
// east serves the other one.
func TestRun(t *testing.T) {
	var out bytes.Buffer
	if err := run(t.Context(), &out); err != nil {
		t.Fatal(err)
	}
	printed, counts := out.String()[:min(len(wantOutput), out.Len())], out.String()[min(len(wantOutput), out.Len()):]
	if diff := cmp.Diff(wantOutput, printed); diff != "" {
		t.Errorf("output (-want +printed):\n%s", diff)
	}
	lines := regexp.MustCompile(`^(?:  forbes-1857 on east: \d+\n)?  hubble-1929 on east: (\d+)\n  hubble-1929 on west: (\d+)\n$`).FindStringSubmatch(counts)
	if lines == nil {
		t.Fatalf("unexpected call counts:\n%s", counts)
	}
	for _, count := range lines[1:] {
		if n, err := strconv.Atoi(count); err != nil || n < 2*enough {
			t.Errorf("count %s, error %v, want at least %d:\n%s", count, err, 2*enough, counts)
		}
	}
}

// A canceled run prints nothing. It fails with either the context's error or
// that of a node stopped by the cancellation.
func TestRunCanceled(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	var out bytes.Buffer
	if err := run(ctx, &out); err == nil || out.Len() > 0 {
		t.Errorf("run returned %v and printed %q, want an error and no output", err, &out)
	}
}
