package main

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg/internal/testkit"
)

func TestMain(m *testing.M) { testkit.Main(m) }

// enterTinyModule makes a copy of testdata/tiny the current directory.
func enterTinyModule(t *testing.T) {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "with space")
	testkit.Must(t, os.CopyFS(dir, os.DirFS("testdata/tiny")))
	t.Chdir(dir)
	t.Setenv("GOWORK", "off")
	writeFile(t, "go.mod", "module example.com/tiny\n\ngo 1.26\n")
}

func writeFile(t *testing.T, name, text string) {
	t.Helper()
	testkit.Must(t, os.MkdirAll(filepath.Dir(name), 0o700))
	testkit.Must(t, os.WriteFile(name, []byte(text), 0o600))
}

// readTree returns the text of each file in the current directory and below.
func readTree(t *testing.T) map[string]string {
	t.Helper()
	files := make(map[string]string)
	testkit.Must(t, fs.WalkDir(os.DirFS("."), ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			var text []byte
			text, err = os.ReadFile(name)
			files[name] = string(text)
		}
		return err
	}))
	return files
}

// runCommand runs a command line, and checks its exit status.
func runCommand(t *testing.T, wantStatus int, line string) (stdout, stderr string) {
	t.Helper()
	var out, messages strings.Builder
	if status := run(t.Context(), strings.Fields(line), &out, &messages); status != wantStatus {
		t.Fatalf("faults %s: status %d, want %d\n%s%s", line, status, wantStatus, &out, &messages)
	}
	return out.String(), messages.String()
}

func wantPart(t *testing.T, text, part string) {
	t.Helper()
	if !strings.Contains(text, part) {
		t.Errorf("%q is missing from:\n%s", part, text)
	}
}

func TestTinyModule(t *testing.T) {
	testkit.Slow(t)
	enterTinyModule(t)
	before := readTree(t)
	out, notes := runCommand(t, 0, "-v ./...")

	want, got := make(map[string]map[string]int), make(map[string]map[string]int)
	count := func(counts map[string]map[string]int, line, outcome string) {
		if counts[line] == nil {
			counts[line] = make(map[string]int)
		}
		counts[line][outcome]++
	}
	for name, text := range before {
		for i, line := range strings.Split(text, "\n") {
			for _, outcome := range regexp.MustCompile(`caught|survived|unreached`).FindAllString(line, -1) {
				count(want, fmt.Sprint(name, ":", i+1), outcome)
			}
		}
	}
	for _, match := range regexp.MustCompile(`(?m)^(\S+:\d+):\d+: (\w+)`).FindAllStringSubmatch(out, -1) {
		count(got, match[1], match[2])
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("outcomes (-want +got):\n%s\n%s%s", diff, out, notes)
	}
	wantPart(t, out, "survived: statement calls++\n")
	wantPart(t, out, "13 faults: 8 caught, 2 survived, 3 unreached, 0 untried\n")
	wantPart(t, notes, "ignoring TestBroken of example.com/tiny")
	if diff := cmp.Diff(before, readTree(t)); diff != "" {
		t.Errorf("the working tree has changed (-before +after):\n%s", diff)
	}

	writeFile(t, "report", out)
	writeFile(t, "count_test.go", "package tiny\nimport \"testing\"\nfunc TestCount(t *testing.T) { if Count(); calls != 1 { t.Fail() } }")
	out, _ = runCommand(t, 0, "-only report -tests . -skip Wait ./...")
	wantPart(t, out, "5 faults: 1 caught, 0 survived, 4 unreached, 0 untried\n")
}

func TestBadFlags(t *testing.T) {
	for line, want := range map[string]string{
		"-nonsense":   "usage: ",
		"-run (":      "invalid value",
		"-j 0":        "-j must be at least 1",
		"-budget -1s": "-budget must not be negative",
		"-timeout 0":  "-timeout must be positive",
		". -v":        "put -v before",
	} {
		_, messages := runCommand(t, exitUsage, line)
		wantPart(t, messages, want)
	}
}

func TestBadInput(t *testing.T) {
	testkit.Slow(t)
	enterTinyModule(t)
	writeFile(t, "syntax/a.go", "package a\nfunc f() {")
	writeFile(t, "types/a.go", "package a\nfunc f() { missing() }")
	writeFile(t, "types/a_test.go", "package a")
	writeFile(t, "untested/a.go", "package a")
	for line, want := range map[string]string{
		"./absent":               "cannot load ./absent",
		"./testdata/...":         "./testdata/...",
		"absent.go":              "absent.go",
		"tiny_test.go":           "is a test",
		"excluded.go":            "build constraints exclude it",
		"strings":                "not in the module example.com/tiny",
		"./syntax":               "syntax/a.go:2:",
		"./types":                "missing",
		"-tests ./absent .":      "-tests: cannot load ./absent",
		"-tests ./untested .":    "./untested has no tests",
		"-only go.mod .":         "go.mod lists no fault",
		"-run Absent .":          "leave no test",
		"-run Broken -tests . .": "every test fails without a fault",
	} {
		_, messages := runCommand(t, exitFailure, line)
		wantPart(t, messages, want)
	}
	t.Chdir(t.TempDir())
	_, messages := runCommand(t, exitFailure, ".")
	wantPart(t, messages, "not in a Go module")
}
