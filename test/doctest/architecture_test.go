package doctest_test

import (
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// TestPackageList checks that docs/ARCHITECTURE.md has one line for each package.
func TestPackageList(t *testing.T) {
	text := read(t, "docs/ARCHITECTURE.md").section(t, "Packages").text
	var listed []string
	for _, match := range regexp.MustCompile("(?m)^\\| `([a-z/]+)` \\|").FindAllStringSubmatch(text, -1) {
		if nested := strings.Count(match[1], "/") > 1; !nested { // test/layouttest checks the nested packages
			listed = append(listed, match[1]+"/")
		}
	}
	slices.Sort(listed)
	if diff := cmp.Diff(directories(t), listed); diff != "" {
		t.Errorf("packages (-there +listed):\n%s", diff)
	}
}

// directories returns the packages below the root, sorted, with a slash at the
// end. examples and bench count as one package each, and internal, cmd and test are
// not packages.
func directories(t *testing.T) []string {
	t.Helper()
	var list []string
	err := filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.IsDir() || path == root {
			return err
		}
		name := filepath.ToSlash(strings.TrimPrefix(path, root+string(filepath.Separator)))
		switch {
		case strings.HasPrefix(name, "."), name == "docs", strings.HasSuffix(name, "testdata"):
			return fs.SkipDir
		case name == "internal", name == "cmd", name == "test":
			return nil
		}
		list = append(list, name+"/")
		return fs.SkipDir
	})
	if err != nil {
		t.Fatal(err)
	}
	slices.Sort(list)
	return list
}
