package layouttest_test

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

func readRepositoryFile(t *testing.T, name string) string {
	t.Helper()
	text, err := fs.ReadFile(os.DirFS(testkit.Root()), name)
	testkit.Must(t, err)
	return string(text)
}

func TestArchivesAreNamedAfterLibraryVersion(t *testing.T) {
	testkit.Slow(t)
	if _, err := exec.LookPath("git"); err != nil || runtime.GOOS != "linux" {
		t.Skip("releases are built with git on Linux")
	}
	dir := t.TempDir()
	for name, text := range map[string]string{
		".ci/dist":          readRepositoryFile(t, ".ci/dist"),
		"LICENSE":           "",
		"go.mod":            "module release\n",
		"cmd/mpreg/main.go": "package main\nfunc main() {}\n",
	} {
		path := filepath.Join(dir, name)
		testkit.Must(t, os.MkdirAll(filepath.Dir(path), 0o700))
		testkit.Must(t, os.WriteFile(path, []byte(text), 0o600))
	}
	const script = `
		unset "${!GIT_@}" # in a hook, these point to the real repository
		export GIT_CONFIG_GLOBAL=/dev/null
		git init
		git config user.name test
		git config user.email test@example.com
		for tag in v1.2.2 v1.2.3-rc.1 mpreggrpc/v2.0.0 verified v2.0.0/draft; do
			git commit --allow-empty -m change
			git tag "$tag"
		done
		bash .ci/dist out linux/` + runtime.GOARCH
	cmd := exec.CommandContext(t.Context(), "bash", "-ec", script)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	const want = "mpreg-v1.2.3-rc.1-3-g"
	if err != nil || !strings.Contains(string(out), want) {
		t.Errorf("got %v, want an archive whose name starts with %s:\n%s", err, want, out)
	}
}

// With the version in go.mod, a job would get the first release of that series, which lacks all later fixes.
func TestWorkflowsUseNewestGoPatch(t *testing.T) {
	newestPatch := regexp.MustCompile(`go-version: "1\.\d+".*\s+check-latest: true`)
	for _, name := range []string{"ci.yml", "daily.yml"} {
		text := readRepositoryFile(t, ".github/workflows/"+name)
		got := len(newestPatch.FindAllString(text, -1))
		want := strings.Count(text, "actions/setup-go@")
		if got != want {
			t.Errorf("%s: %d jobs install the newest patch of Go, want all %d", name, got, want)
		}
	}
}
