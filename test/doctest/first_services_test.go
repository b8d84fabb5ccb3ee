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

// TestFirstServices follows the tutorial from an empty directory to its callers in other languages.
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
	compile(t, "go list -deps . tool; go tool mpreggen -h") // see enterModule; the next command has a time limit
	command, refusal, _ := strings.Cut(strings.TrimPrefix(declare.block(t, "console"), "$ "), "\n")
	wantCommand(t, "! "+command+" 2>&1", refusal)
	generate(t, declare)
	save(page)
	t.Setenv("GOFLAGS", os.Getenv("GOFLAGS")+" -vet=off")                  // it would analyze all dependencies first
	compile(t, "go build -ldflags=-s -o bin/shop; go test -c -o bin/test") // so that the page's go test has little left to build

	page.text = strings.ReplaceAll(page.text, "go run . ", "bin/shop ") // go run does not forward signals
	terminals(t, page.section(t, "Run them").block(t, "sh"), os.Interrupt)
	awaitNode(t, os.Getenv("MPREG_URL"))
	session(t, page.section(t, "Run them"))
	session(t, page.section(t, "Test a crash"))
	contract := page.section(t, "Test the contract")
	contract.text = strings.Replace(contract.text, "$ go test -run Contract\n", "$ ! go test -run Contract\n", 1) // the first run fails
	session(t, contract)

	graph := page.section(t, "Call both in one request")
	extendBuy(t, graph)
	compile(t, "go build -ldflags=-s -o bin/new; mv bin/new bin/shop") // the services still run the old file
	session(t, graph)

	others := page.section(t, "Call from curl and Python")
	session(t, others)
	script := example{others, others.block(t, "python"), "buy.py"}
	testkit.Must(t, os.WriteFile(script.file, []byte(script.code), 0o600))
	t.Run("Python", func(t *testing.T) { script.wantOutput(t, testkit.Python(t)) })
}

// generate runs the shell commands of the section that declares the services.
func generate(t *testing.T, declare document) {
	t.Helper()
	compile(t, strings.Replace(strings.Join(declare.blocks("sh"), "\n"), "go mod tidy", "go list -deps . tool", 1)) // see enterModule
}

// extendBuy adds the line that section names to the function buy, which ends main.go.
func extendBuy(t *testing.T, section document) {
	t.Helper()
	line := regexp.MustCompile("Add the line `(.*?)` at the end of the function `buy`").FindStringSubmatch(section.text)
	if line == nil {
		t.Fatalf("%s adds no line to buy", section.name)
	}
	program, err := os.ReadFile("main.go")
	testkit.Must(t, err)
	testkit.Must(t, os.WriteFile("main.go", []byte(strings.TrimSuffix(string(program), "}")+line[1]+"\n}"), 0o600))
}

// compile runs shell commands that build programs. Unlike run, it has no time limit of its own, because a build with empty caches
// on a busy machine can take minutes.
func compile(t *testing.T, commands string) {
	t.Helper()
	if out, err := exec.CommandContext(t.Context(), "sh", "-ec", commands).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", commands, err, out)
	}
}
