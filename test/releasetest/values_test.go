package releasetest_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

// TestValues checks that each value which a recent release carries also arrives between it and today's version.
func TestValues(t *testing.T) {
	eachReleaseSince(t, fifthRelease, func(t *testing.T, old, today *version) {
		wantExchange(t, buildValues(t, old.tree), buildValues(t, today.tree))
	})
}

// TestValuesAcrossGoVersions does the same for two builds of today's version.
func TestValuesAcrossGoVersions(t *testing.T) {
	other := os.Getenv("MPREG_TEST_OTHER_GO")
	if other == "" {
		t.Skip("this test needs a second toolchain, such as MPREG_TEST_OTHER_GO=go1.27.3")
	}
	first := buildValues(t, testkit.Root())
	t.Setenv("GOTOOLCHAIN", other)
	wantExchange(t, first, buildValues(t, testkit.Root()))
}

// buildValues compiles testdata/values against a tree, and returns the program's path.
func buildValues(t *testing.T, tree string) string {
	t.Helper()
	module := t.TempDir()
	program := filepath.Join(module, "values")
	testkit.Must(t, writeModule(module, "testdata/values", tree))
	testkit.Must(t, os.CopyFS(filepath.Join(module, "specimen"), os.DirFS(testkit.Root("internal", "testkit", "specimen"))))
	testkit.Must(t, compile(module, program, "."))
	return program
}

// wantExchange checks that what the program reference carries by itself also arrives at other, and from it.
func wantExchange(t *testing.T, reference, other string) {
	t.Helper()
	arrived := func(sender, receiver string) []string {
		file := filepath.Join(t.TempDir(), "encoded")
		testkit.Must(t, os.WriteFile(file, []byte(run(t, sender, "encode")), 0o600))
		return strings.Fields(run(t, receiver, "decode", file))
	}
	want := arrived(reference, reference)
	if len(want) < 1000 {
		t.Fatalf("the reference carries only %d values, want at least 1000", len(want))
	}
	if lost := missing(arrived(reference, other), want); len(lost) > 0 {
		t.Errorf("these values from the reference do not arrive: %s", lost)
	}
	if lost := missing(arrived(other, reference), want); len(lost) > 0 {
		t.Errorf("these values do not arrive at the reference: %s", lost)
	}
	t.Logf("compared %d values", len(want))
}
