package doctest_test

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

const firstServicesPage = "docs/getting-started/first-services.md"

// fileHeader matches the start of a file of that tutorial, whose first line is its name.
var fileHeader = regexp.MustCompile(`^// (\w+\.go)\npackage main\n`)

// TestFirstServices follows the tutorial from an empty directory to its passing test.
func TestFirstServices(t *testing.T) {
	testkit.SkipIfShort(t, "builds of the manual's programs")
	page := onFreePorts(t, read(t, firstServicesPage), "ws")
	enterModule(t, page.section(t, "Create a module").block(t, "sh"), "shop")
	save := func(d document) {
		for _, block := range d.blocks("go") {
			testkit.Must(t, os.WriteFile(fileHeader.FindStringSubmatch(block)[1], []byte(block), 0o600))
		}
	}
	declare := page.section(t, "Declare the services")
	save(declare)
	compile(t, strings.Replace(declare.block(t, "sh"), "go mod tidy", "go list -deps . tool", 1)) // see enterModule
	save(page)
	t.Setenv("GOFLAGS", os.Getenv("GOFLAGS")+" -vet=off")                  // it would analyze all dependencies first
	compile(t, "go build -ldflags=-s -o bin/shop; go test -c -o bin/test") // so that the page's go test has little left to build

	page.text = strings.ReplaceAll(page.text, "go run . ", "bin/shop ") // go run does not forward signals
	terminals(t, page.section(t, "Run them").block(t, "sh"), os.Interrupt)
	awaitNode(t, os.Getenv("MPREG_URL"))
	session(t, page.section(t, "Run them"))
	session(t, page.section(t, "Test a crash"))
}

// compile runs shell commands that build programs. Unlike run, it has no time limit of its own, because a build with empty caches
// on a busy machine can take minutes.
func compile(t *testing.T, commands string) {
	t.Helper()
	if out, err := exec.CommandContext(t.Context(), "sh", "-ec", commands).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", commands, err, out)
	}
}
