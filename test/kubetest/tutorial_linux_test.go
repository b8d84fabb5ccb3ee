package kubetest_test

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

// markdown is a page of the manual, or a section of one.
type markdown string

func page(t *testing.T, name string) markdown {
	t.Helper()
	return markdown(readFile(t, testkit.Root("docs", "getting-started", name)))
}

// tutorial returns a section of the tutorial.
func tutorial(t *testing.T, heading string) markdown {
	t.Helper()
	return page(t, "kubernetes.md").section(t, heading)
}

func (m markdown) section(t *testing.T, heading string) markdown {
	t.Helper()
	_, rest, ok := strings.Cut(string(m), "\n## "+heading+"\n")
	if !ok {
		t.Fatalf("the page has no heading %q", heading)
	}
	text, _, _ := strings.Cut(rest, "\n## ")
	return markdown(text)
}

// blocks returns the code blocks of a language, of which there must be at least one.
func (m markdown) blocks(t *testing.T, language string) (list []string) {
	t.Helper()
	for _, match := range regexp.MustCompile("(?s)\n```"+language+"\n(.*?\n)```").FindAllStringSubmatch(string(m), -1) {
		list = append(list, match[1])
	}
	if list == nil {
		t.Fatalf("found no block of %s in:\n%s", language, m)
	}
	return list
}

// run runs the shell commands.
func (m markdown) run(t *testing.T) {
	t.Helper()
	commands := strings.Join(m.blocks(t, "sh"), "")
	shell(t, strings.NewReplacer(
		"go mod tidy", "go list -deps . tool", // which does not download the test dependencies of imported packages
		"kubectl rollout status", "kubectl rollout status --timeout="+patience.String(),
	).Replace(commands))
}

// saveFiles writes each Go block to the file that its first line names.
func (m markdown) saveFiles(t *testing.T) {
	t.Helper()
	for _, block := range m.blocks(t, "go") {
		writeFile(t, find(t, block, `\A// (\w+\.go)\n`), block)
	}
}

// checkConsole runs the commands of the console block, and compares their output, in which "..." matches any text.
// A command must fail if, and only if, its output begins with "error:".
func (m markdown) checkConsole(t *testing.T) {
	t.Helper()
	for _, step := range strings.Split("\n"+m.blocks(t, "console")[0], "\n$ ")[1:] {
		command, want, _ := strings.Cut(step, "\n")
		got, err := output(t.Context(), "sh", "-c", command+" 2>&1")
		squeeze := func(text string) string { return strings.Join(strings.Fields(text), " ") }
		pattern := regexp.MustCompile(` ?\\\.\\\.\\\. ?`).ReplaceAllString(regexp.QuoteMeta(squeeze(want)), ".*")
		if (err != nil) != strings.HasPrefix(want, "error:") || !regexp.MustCompile("^"+pattern+"$").MatchString(squeeze(got)) {
			t.Errorf("$ %s\n%s(failed: %t)\nthe tutorial shows:\n%s", command, got, err != nil, want)
		}
	}
}

// find returns the first group of a pattern in a text.
func find(t *testing.T, text, pattern string) string {
	t.Helper()
	match := regexp.MustCompile(pattern).FindStringSubmatch(text)
	if match == nil {
		t.Fatalf("nothing matches %s in:\n%s", pattern, text)
	}
	return match[1]
}

// replaceInFile replaces a text that the file must contain.
func replaceInFile(t *testing.T, name, old, replacement string) {
	t.Helper()
	text := readFile(t, name)
	if !strings.Contains(text, old) {
		t.Fatalf("%s does not contain %s", name, old)
	}
	writeFile(t, name, strings.Replace(text, old, replacement, 1))
}

// buildShop follows "Your first services" up to its program, and the tutorial up to its image.
func buildShop(t *testing.T) {
	t.Helper()
	t.Setenv(workVariable, t.TempDir())
	self, err := os.Executable()
	testkit.Must(t, err)
	testkit.Must(t, os.Mkdir(work("path"), 0o755))
	testkit.Must(t, os.Symlink(self, work("path", "docker")))
	t.Setenv("PATH", strings.Join([]string{work("path"), work("shop", "bin"), os.Getenv("PATH")}, ":"))
	t.Setenv("GOFLAGS", os.Getenv("GOFLAGS")+" -mod=mod -buildvcs=false")
	t.Setenv("CGO_ENABLED", "0") // so that the tools and the image share their compiled packages

	// The clone is a symbolic link, so its ".." is not the directory that holds it. A sibling directory stands in for it.
	testkit.Must(t, os.Symlink(testkit.Root(), work("mpreg")))
	first := page(t, "first-services.md")
	t.Chdir(work("path"))
	first.section(t, "Create a module").run(t)
	t.Chdir(work("shop"))
	writeFile(t, "go.sum", readFile(t, testkit.Root("go.sum")))
	shell(t, "go mod edit -replace=github.com/mpreg/mpreg="+testkit.Root()) // Go's build cache is keyed by directory
	first.section(t, "Declare the services").saveFiles(t)
	first.section(t, "Declare the services").run(t)
	first.saveFiles(t)

	additions := tutorial(t, "Add permissions and metrics")
	additions.saveFiles(t)
	replaceInFile(t, "main.go", find(t, string(additions), "replace `(.*?)`"), find(t, string(additions), "` with `(.*?)`"))
	tutorial(t, "Build the image").run(t)
}
