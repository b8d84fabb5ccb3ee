package layouttest_test

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

// TestBuildTag checks what docs/guides/embedding.md says of the tag validator_novalidatefn. One reachable call of
// reflect's Method or MethodByName, in the library or a dependency, would make the tag useless.
func TestBuildTag(t *testing.T) {
	testkit.SkipIfShort(t, "another build of the library")
	host := filepath.Join(t.TempDir(), "host")
	references := output(t, "go", "build", "-tags=validator_novalidatefn", "-ldflags=-s -dumpdep", "-o", host, "./testdata/host")

	t.Run("the linker removes unused methods", func(t *testing.T) {
		if !strings.Contains(references, "-> main.(*id).String") {
			t.Fatal("the linker does not list a method that is used")
		}
		if !strings.Contains(references, "-> main.(*id).Unused") {
			return
		}
		t.Error("the linker keeps an unused method of the host program, because of:")
		for line := range strings.Lines(references) {
			if strings.HasSuffix(line, "<ReflectMethod>\n") {
				t.Log(line)
			}
		}
	})
	t.Run("Register rejects validateFn", func(t *testing.T) {
		const want = `invalid validate tag "omitempty,validateFn": validateFn is not supported`
		if got := output(t, host, "register"); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q in it", got, want)
		}
	})
}

// TestClientLinksNoNode fails, for example, if the initializer of a package refers to the node or the validator.
func TestClientLinksNoNode(t *testing.T) {
	testkit.Slow(t)
	references := output(t, "go", "build", "-ldflags=-s -dumpdep", "-o", filepath.Join(t.TempDir(), "client"), "./testdata/client")
	for symbol, want := range map[string]bool{
		"github.com/mpreg/mpreg.NewClient":           true,
		"github.com/mpreg/mpreg.newServer":           false,
		"github.com/go-playground/validator/v10.New": false,
		"main.(*order).Unused":                       false,
	} {
		if got := strings.Contains(references, "-> "+symbol+"\n"); got != want {
			t.Errorf("the client contains %s: got %t, want %t", symbol, got, want)
		}
	}
}

// output runs a command that must succeed, and returns all that it printed.
func output(t *testing.T, name string, args ...string) string {
	t.Helper()
	dependOnTree(t)
	cmd := exec.CommandContext(t.Context(), name, args...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %v\n%s", cmd, err, out)
	}
	return string(out)
}
