package doctest_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

const (
	// readmeURL is the URL of the node in the documents.
	readmeURL = "ws://127.0.0.1:6747"

	// patience bounds how long a program may run, so that a program that hangs
	// ends.
	patience = 2 * time.Minute
)

var (
	// result finds the output of a program in the comment after the statement.
	result = regexp.MustCompile(`(?m)\S    (?:#|//) (.*)$`)

	// moduleHeader finds the name under which other examples import a Python block.
	moduleHeader = regexp.MustCompile(`^# (\w+\.py)\n`)

	startsWorker = regexp.MustCompile(`\bserve\(|\.offer\(`)
)

// TestPython type-checks the guides' Python programs and runs them, against an installed wheel.
func TestPython(t *testing.T) {
	python, dir := installWheel(t), t.TempDir()
	guides := writeExamples(t, dir, map[string]string{"python": ".py"})
	t.Run("mypy", func(t *testing.T) {
		t.Chdir(dir)
		python.Run(t, "-m", "mypy", "--strict", "--cache-dir", os.DevNull, ".")
	})
	runExamples(t, guides, python)
	t.Run("supervised", func(t *testing.T) { testSupervisedWorker(t, python) })
}

// TestJavaScript does the same for JavaScript and TypeScript, with an installed npm package. Programs for
// browsers run in Node.js too.
func TestJavaScript(t *testing.T) {
	project := installTarball(t)
	guides := writeExamples(t, project, map[string]string{"js": ".mjs", "ts": ".mts"})
	const config = `{"compilerOptions": {"strict": true, "checkJs": true, "module": "nodenext", "target": "es2023", "types": ["node"], "outDir": "out"}}`
	testkit.Must(t, os.WriteFile(filepath.Join(project, "tsconfig.json"), []byte(config), 0o600))
	t.Run("tsc", func(t *testing.T) {
		run(t, filepath.Join(testkit.NodeModules(t), ".bin", "tsc"), "--project", project)
	})
	for _, g := range guides {
		for i, e := range g.examples {
			if name, ok := strings.CutSuffix(filepath.Base(e.file), ".mts"); ok {
				g.examples[i].file = filepath.Join(project, "out", name+".mjs")
			}
		}
	}
	runExamples(t, guides, testkit.Interpreter{Args: []string{"node"}})
}

// A guide is a page whose examples run in order, against one node.
type guide struct {
	document
	port     string
	examples []example
}

// An example is a code block, saved as a file.
type example struct {
	section    document
	code, file string
}

// writeExamples saves the guides' code blocks of some languages, which map to file extensions.
func writeExamples(t *testing.T, dir string, extensions map[string]string) (guides []guide) {
	t.Helper()
	for _, d := range documents(t) {
		if path.Dir(d.name) != "docs/guides" {
			continue
		}
		g := guide{document: d, port: testkit.FreePort(t)}
		g.text = strings.NewReplacer("6747", g.port, `"./mpreg.mjs"`, `"mpreg"`).Replace(g.text)
		for _, section := range g.sections() {
			for _, block := range fence.FindAllStringSubmatch(section.text, -1) {
				if extension, ok := extensions[block[1]]; ok {
					name := fmt.Sprint(strings.TrimSuffix(path.Base(d.name), ".md"), "_", len(g.examples)+1, extension)
					if header := moduleHeader.FindStringSubmatch(block[2]); header != nil {
						name = header[1]
					}
					e := example{section, block[2], filepath.Join(dir, strings.ReplaceAll(name, "-", "_"))}
					testkit.Must(t, os.WriteFile(e.file, []byte(e.code), 0o600))
					g.examples = append(g.examples, e)
				}
			}
		}
		if g.examples != nil {
			guides = append(guides, g)
		}
	}
	if guides == nil {
		t.Fatalf("no guide has code blocks of %v", extensions)
	}
	return guides
}

// runExamples gives each guide the node of examples/curl if it starts that, and otherwise an empty one.
func runExamples(t *testing.T, guides []guide, in testkit.Interpreter) {
	install(t)
	curl := build(t, "./examples/curl")
	for _, g := range guides {
		t.Run(path.Base(g.name), func(t *testing.T) {
			url := "ws://127.0.0.1:" + g.port
			t.Setenv("MPREG_PORT", g.port)
			t.Setenv("MPREG_URL", url)
			t.Chdir(t.TempDir())
			if strings.Contains(g.text, "go run ./examples/curl") {
				terminal(t, curl, os.Interrupt)
			} else {
				terminal(t, "mpreg serve", os.Interrupt)
			}
			awaitNode(t, url)
			for _, e := range g.examples {
				if strings.HasPrefix(filepath.Base(e.file), "test_") {
					in.Run(t, "-m", "pytest", "-p", "no:cacheprovider", e.file)
					continue
				}
				// A program that shows its output calls its own functions, and ends.
				if startsWorker.MatchString(e.code) && !result.MatchString(e.code) {
					e.startWorker(t, in, nodetest.Connect(t, url))
				} else {
					e.wantOutput(t, in)
				}
			}
		})
	}
}

// startWorker runs a worker until the test ends, and calls it as its section shows.
func (e example) startWorker(t *testing.T, in testkit.Interpreter, client *mpreg.Client) {
	t.Helper()
	workers := func() int {
		status, err := mpreg.Call[mpreg.Status](t.Context(), client, "mpreg.status")
		testkit.Must(t, err)
		return status.LinkKinds.Workers
	}
	before := workers()
	worker := in.Command(t.Context(), e.file)
	worker.Stderr = t.Output()
	testkit.Must(t, worker.Start())
	t.Cleanup(func() { _ = worker.Wait() }) // the test's context kills it
	testkit.Eventually(t, "the worker in "+e.section.name, func() bool { return workers() > before })
	if e.section.blocks("console") != nil {
		session(t, e.section)
	}
}

// wantOutput runs a program and compares what it prints with its trailing comments.
func (e example) wantOutput(t *testing.T, in testkit.Interpreter) {
	t.Helper()
	var want strings.Builder
	for _, match := range result.FindAllStringSubmatch(e.code, -1) {
		want.WriteString(match[1])
	}
	if diff := cmp.Diff(spaceless(want.String()), spaceless(in.Run(t, e.file))); diff != "" {
		t.Errorf("%s: output (-comments +printed):\n%s", e.section.name, diff)
	}
}

// testSupervisedWorker has a node supervise the Python worker of the workers guide.
func testSupervisedWorker(t *testing.T, python testkit.Interpreter) {
	program, err := exec.LookPath(python.Args[0])
	testkit.Must(t, err)
	t.Setenv("PATH", filepath.Dir(program)+string(os.PathListSeparator)+os.Getenv("PATH"))
	for _, variable := range python.Env {
		name, value, _ := strings.Cut(variable, "=")
		t.Setenv(name, value)
	}
	script := read(t, "docs/guides/workers.md").section(t, "Python").block(t, "python")
	t.Chdir(t.TempDir())
	testkit.Must(t, os.WriteFile("worker.py", []byte(script), 0o600))
	server := nodetest.NewServer(t, mpreg.Config{})
	testkit.Must(t, superviseWorkers(server))
	nodetest.Run(t, server)

	client := server.Client().With(mpreg.At("gpu", "a100"), mpreg.WaitForRoute(), mpreg.Timeout(patience))
	got, err := mpreg.Call[[]float64](t.Context(), client, "predict", [][]int{{1, 2}})
	if err != nil || !slices.Equal(got, []float64{3}) {
		t.Errorf("predict = %v, %v, want [3]", got, err)
	}
}

// run runs a program to its end, and returns its output.
func run(t *testing.T, name string, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.WaitDelay = 10 * time.Second
	out, err := cmd.Output()
	if err != nil {
		var exit *exec.ExitError
		_ = errors.As(err, &exit)
		t.Fatalf("%v: %v\n%s%s", cmd, err, out, exit.Stderr)
	}
	return string(out)
}

func spaceless(text string) string { return strings.Join(strings.Fields(text), "") }
