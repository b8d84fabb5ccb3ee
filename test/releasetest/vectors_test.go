package releasetest_test

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

// TestVectorsStay checks that each wire vector of the previous release is among those that internal/wire is tested against.
// A vector may change only if an upgrade step names it.
func TestVectorsStay(t *testing.T) {
	const dir = "internal/wire/testdata"
	testkit.SkipIfShort(t, "the source of the previous release")
	old := &version{name: "old", tree: testkit.Unpack(t, testkit.Release(t), scratch)}
	steps := testkit.ReadUpgradeSteps(t)
	for _, file := range old.glob(t, dir+"/*.json") {
		current := vectors(t, root, dir, filepath.Base(file))
		for _, released := range vectors(t, file) {
			name := filepath.Base(file) + ": " + released["name"].(string)
			delete(released, "name")
			if !slices.ContainsFunc(current, func(v map[string]any) bool { return has(v, released) }) && !steps.Mention(name) {
				t.Errorf("the vector `%s` has changed or is gone, and no step in docs/UPGRADING.md names it", name)
			}
		}
	}
}

// vectors returns the vectors in a file. An error has only its code, because its text may change.
func vectors(t *testing.T, path ...string) (list []map[string]any) {
	t.Helper()
	for _, item := range parse(t, readFile(t, path...)).([]any) {
		vector := item.(map[string]any)
		if e, ok := vector["error"].(map[string]any); ok {
			vector["error"] = e["code"]
		}
		list = append(list, vector)
	}
	return list
}
