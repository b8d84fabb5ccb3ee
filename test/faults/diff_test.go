package main

import (
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

func TestAddedLines(t *testing.T) {
	const diff = "+++ b/a.go\n@@ -1 +1 @@ func f() {\n-a\n+b\n@@ -5,2 +4,0 @@\n-c\n-d\n@@ -9,0 +8,2 @@\n+@@ -1 +70 @@\n+e\n"
	if got, want := addedLines(diff), []lineRange{{1, 1}, {8, 9}}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestChangesSinceTheBase(t *testing.T) {
	git := testkit.Program(t, "MPREG_TEST_HISTORY", "git")
	for _, entry := range os.Environ() {
		if name, _, _ := strings.Cut(entry, "="); strings.HasPrefix(name, "GIT_") { // in a hook, these point to the real repository
			t.Setenv(name, "")
			testkit.Must(t, os.Unsetenv(name))
		}
	}
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	enterTinyModule(t)
	runGit := func(lines ...string) {
		t.Helper()
		for _, line := range lines {
			if out, err := exec.Command(git, strings.Fields("-c user.name=test -c user.email=test@example.com "+line)...).CombinedOutput(); err != nil {
				t.Fatalf("git %s: %v\n%s", line, err, out)
			}
		}
	}
	calls := func(names ...string) string {
		return "package tiny\nfunc _() {\n" + strings.Join(names, "()\n") + "()\n}\n"
	}
	wantFaults := func(line, want string) (notes string) {
		t.Helper()
		out, notes := runCommand(t, 0, "-list "+line)
		if got := strings.Join(regexp.MustCompile(`\w+\(\)`).FindAllString(out, -1), " "); got != want {
			t.Errorf("faults -list %s: got %q, want %q\n%s", line, got, want, notes)
		}
		return notes
	}

	writeFile(t, "a.go", calls("old"))
	runGit("init -b main ..", "add .", "commit -m first") // the module need not be the root of the repository
	_, messages := runCommand(t, exitFailure, "-list")
	wantPart(t, messages, "no commit to compare with")
	_, messages = runCommand(t, exitFailure, "-base absent")
	wantPart(t, messages, "-base absent is not a commit")

	writeFile(t, "a.go", calls("old", "last"))
	runGit("commit -am second")
	wantFaults("", "last()")

	runGit("switch -c branch")
	writeFile(t, "a.go", calls("committed", "old", "last"))
	runGit("rm tiny.go", "commit -am third")
	writeFile(t, "a.go", calls("committed", "old", "last", "edited"))
	writeFile(t, "b ü/b.go", calls("untracked"))
	writeFile(t, "b ü/go.mod", "module example.com/nested\n")
	writeFile(t, "c ü.go", calls("untracked"))
	writeFile(t, "c_test.go", calls("test"))
	writeFile(t, "test/helper.go", calls("helper"))
	writeFile(t, "tagged.go", "//go:build never\n\n"+calls("tagged"))
	notes := wantFaults("", "committed() edited() untracked()")
	wantPart(t, notes, "skipping tagged.go")
	wantPart(t, notes, "skipping b ü/b.go")
	wantFaults("-base HEAD a.go ./test", "edited() helper()")
	wantFaults("a.go", "committed() old() last() edited()")
	t.Setenv("GOFLAGS", "-tags=never")
	t.Chdir("cmd")
	wantFaults("-base HEAD", "edited() untracked() tagged()")
}
