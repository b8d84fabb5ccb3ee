package doctest_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

// TestGo: the Go code in the documents is also in examples, which are compiled and run: of this
// package, of the root package, of those beside it, or of test/integrations. Only white space may
// differ, so that documents can lay code out for their readers.
func TestGo(t *testing.T) {
	var files []string
	for _, pattern := range []string{"example_*_test.go", root + "/example_*_test.go", root + "/*/example_test.go", "../integrations/example_test.go"} {
		found, err := filepath.Glob(pattern)
		if err != nil || len(found) == 0 {
			t.Fatalf("no examples are called %s: %v", pattern, err)
		}
		files = append(files, found...)
	}
	var examples []string
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		examples = append(examples, bare(string(text)))
	}
	for _, d := range documents(t) {
		for _, block := range d.blocks("go") {
			if strings.HasPrefix(block, "package main\n") {
				continue // TestFirstProgram runs it
			}
			if !strings.Contains(strings.Join(examples, ""), bare(block)) {
				t.Errorf("%s shows code that no example runs:\n%s", d.name, block)
			}
		}
	}
}

// bare returns text with single spaces between words, and without empty lines.
func bare(text string) string {
	var b strings.Builder
	for line := range strings.Lines(text) {
		if words := strings.Fields(line); len(words) > 0 {
			b.WriteString(strings.Join(words, " ") + "\n")
		}
	}
	return b.String()
}

// TestError: an error message is the same as the README shows.
func TestError(t *testing.T) {
	server := testkit.Serve(t, mpreg.Config{Name: "a"})
	testkit.Must(t, server.Register("predict", func() {}, "model-a"))
	_, err := testkit.Connect(t, server.URL()).With(mpreg.At("tpu")).Call(t.Context(), "predict")
	want := read(t, "README.md").section(t, "Errors").block(t, "")
	if got := testkit.AsError(t, err).Error(); got != strings.Join(strings.Fields(want), " ") {
		t.Errorf("the error is %q, the README has %q", got, want)
	}
}
