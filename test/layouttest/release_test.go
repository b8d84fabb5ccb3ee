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

// writeFiles returns a new directory with the given files.
func writeFiles(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		path := filepath.Join(dir, name)
		testkit.Must(t, os.MkdirAll(filepath.Dir(path), 0o700))
		testkit.Must(t, os.WriteFile(path, []byte(text), 0o600))
	}
	return dir
}

func TestArchivesAreNamedAfterLibraryVersion(t *testing.T) {
	testkit.Slow(t)
	if _, err := exec.LookPath("git"); err != nil || runtime.GOOS != "linux" {
		t.Skip("releases are built with git on Linux")
	}
	dir := writeFiles(t, map[string]string{
		".ci/dist":          readRepositoryFile(t, ".ci/dist"),
		"LICENSE":           "",
		"go.mod":            "module release\n",
		"cmd/mpreg/main.go": "package main\nfunc main() {}\n",
	})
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

// TestAPIBreakNeedsUpgradeStep runs .ci/api in a small repository, with a script in place of apidiff.
func TestAPIBreakNeedsUpgradeStep(t *testing.T) {
	testkit.Slow(t)
	if runtime.GOOS != "linux" {
		t.Skip("the checks run on Linux")
	}
	const apidiff = `#!/bin/sh
[ "$1 $3" != "-incompatible github.com/mpreg/mpreg" ] ||
	printf '%s\n' '- (*Client).Call: removed' '- Config.Port: changed from int to map[string]int' '- Def[F].Bind, method set of T: removed'
`
	names := []string{"mpreg.Client.Call", "mpreg.Config.Port", "mpreg.Def.Bind", "github.com/mpreg/mpreg/gone"}
	for _, omitted := range append(names, "") {
		page := "- **If this is before the steps,** `" + omitted + "`\n\n## From `11111111`\n\nNo step: `" + omitted + "`\n\n"
		for _, name := range names {
			if name != omitted {
				page += "- **If you use it,** replace\n  `" + name + "`.\n"
			}
		}
		dir := writeFiles(t, map[string]string{
			".ci/api":                                 readRepositoryFile(t, ".ci/api"),
			".ci/lib/packages.sh":                     readRepositoryFile(t, ".ci/lib/packages.sh"),
			".ci/released":                            "1111111111\n",
			"bin/apidiff":                             apidiff,
			"docs/UPGRADING.md":                       page,
			"mpreg.go":                                "package mpreg\n",
			"mpreggrpc/a.go":                          "package mpreggrpc\n",
			"test/integrations/go.mod":                "",
			"old/1111111111/go.mod":                   "module github.com/mpreg/mpreg\n",
			"old/1111111111/mpreg.go":                 "package mpreg\n",
			"old/1111111111/gone/a.go":                "package gone\n",
			"old/1111111111/test/integrations/go.mod": "",
		})
		cmd := exec.CommandContext(t.Context(), "bash", "-c", `chmod +x bin/apidiff && PATH=$PWD/bin:$PATH bash .ci/api "$PWD/old"`)
		cmd.Dir = dir
		out, err := cmd.CombinedOutput()
		switch {
		case omitted == "" && err != nil:
			t.Errorf("with all steps: got %v, want success:\n%s", err, out)
		case omitted != "" && (err == nil || strings.Count(string(out), "INCOMPATIBLE") != 1 || !strings.Contains(string(out), "`"+omitted+"`")):
			t.Errorf("without a step for %s: got %v, want a failure that asks only for that step:\n%s", omitted, err, out)
		}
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
