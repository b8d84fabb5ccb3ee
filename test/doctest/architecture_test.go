package doctest_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg/internal/testkit"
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

// TestGuideToTests checks that test/README.md describes each suite, and that .ci/faults has suites for each internal package.
func TestGuideToTests(t *testing.T) {
	lists := map[string]document{
		"test":     read(t, "test/README.md").section(t, "The suites"),
		"internal": read(t, "test/faults/suites.md"),
	}
	for dir, list := range lists {
		entries, err := os.ReadDir(filepath.Join(root, dir))
		testkit.Must(t, err)
		var want, listed []string
		for _, entry := range entries {
			if entry.IsDir() && entry.Name() != "testkit" {
				want = append(want, entry.Name())
			}
		}
		for _, match := range regexp.MustCompile("`"+dir+"/([a-z]+)`").FindAllStringSubmatch(list.text, -1) {
			listed = append(listed, match[1])
		}
		slices.Sort(listed)
		if diff := cmp.Diff(want, listed); diff != "" {
			t.Errorf("packages of %s in %s (-there +listed):\n%s", dir, list.name, diff)
		}
	}
}

// directories returns the packages below the root, sorted, with a slash at the
// end. examples, bench and test count as one package each, and internal and cmd are
// not packages.
func directories(t *testing.T) []string {
	t.Helper()
	var list []string
	err := fs.WalkDir(os.DirFS(root), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.IsDir() || name == "." {
			return err
		}
		switch {
		case strings.HasPrefix(name, "."), name == "docs", strings.HasSuffix(name, "testdata"):
			return fs.SkipDir
		case name == "internal", name == "cmd":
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
