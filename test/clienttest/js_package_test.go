package clienttest_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

func readText(t *testing.T, elem ...string) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(elem...))
	testkit.Must(t, err)
	return string(data)
}

// TestJavaScriptManifests checks that the package.json in the root, which is for installing from git, describes
// the same package as that in clients/js.
func TestJavaScriptManifests(t *testing.T) {
	var root, own map[string]any
	testkit.Must(t, json.Unmarshal([]byte(strings.ReplaceAll(readText(t, testkit.Root("package.json")), "clients/js/", "")), &root))
	testkit.Must(t, json.Unmarshal([]byte(readText(t, testkit.Root("clients", "js", "package.json"))), &own))
	// In the root, "type" would apply to every script of the repository, and "scripts" would make npm run a build.
	for _, field := range []string{"type", "scripts", "devDependencies"} {
		delete(own, field)
	}
	own["description"] = root["description"]
	if !reflect.DeepEqual(root, own) {
		t.Errorf("the root has\n%v\nand clients/js has\n%v", root, own)
	}
}

// TestJavaScriptInstall installs the client from a git URL and from its directory, and makes a call with it.
func TestJavaScriptInstall(t *testing.T) {
	t.Parallel()
	node := testkit.NodeJS(t)
	npm := testkit.Interpreter{Args: []string{testkit.Program(t, "MPREG_TEST_NPM", "npm"), "--offline", "--no-audit", "--no-fund"}}
	for name, source := range map[string]func(*testing.T) []string{
		"git":       func(t *testing.T) []string { t.Helper(); return []string{"git+file://" + commitWorkingTree(t)} },
		"directory": func(*testing.T) []string { return []string{"--install-links", testkit.Root("clients", "js")} },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			project := t.TempDir()
			runIn(t, project, npm, append([]string{"install", "--prefix", project, "--cache", t.TempDir()}, source(t)...)...)
			installed := filepath.Join(project, "node_modules", "mpreg")
			if readText(t, installed, "LICENSE") != readText(t, testkit.Root("LICENSE")) || readText(t, installed, "README.md") == "" {
				t.Error("the package lacks the repository's license or a README")
			}
			if _, err := os.Stat(filepath.Join(installed, "go.mod")); err == nil {
				t.Error("the package contains the whole repository")
			}
			const script = `import { Cluster } from "mpreg"; const c = new Cluster(); console.log(await c.call("echo", 7)); c.close();`
			s := nodetest.Serve(t, mpreg.Config{})
			if got := runIn(t, project, node.With("MPREG_URL="+s.URL()), "--input-type=module", "-e", script); got != "7\n" {
				t.Errorf("got %q, want %q", got, "7\n")
			}
		})
	}
}

// commitWorkingTree returns a new repository with the files that matter to npm, including uncommitted changes.
func commitWorkingTree(t *testing.T) string {
	t.Helper()
	repository := t.TempDir()
	git := testkit.Interpreter{
		Args: []string{testkit.Program(t, "MPREG_TEST_NPM", "git"), "-c", "user.name=test", "-c", "user.email=test@example.com"},
		Env:  []string{"GIT_CONFIG_GLOBAL=" + os.DevNull, "GIT_DIR=" + repository, "GIT_WORK_TREE=" + testkit.Root()},
	}
	runIn(t, testkit.Root(), git, "init", "--quiet", "--initial-branch=main")
	runIn(t, testkit.Root(), git, "add", ".gitignore", "go.mod", "package.json", "LICENSE", "README.md", "clients")
	runIn(t, testkit.Root(), git, "commit", "--quiet", "--message=snapshot")
	return repository
}
