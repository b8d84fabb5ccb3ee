package doctest_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// TestGo checks that each Go block in the documents also occurs in an example that is compiled and run:
// in this package, graphs, the root package, its sibling packages, test/integrations or test/servicetest. Only white space may differ.
func TestGo(t *testing.T) {
	var files []string
	for _, pattern := range []string{
		"example_*_test.go", "graphs/api.go", "graphs/example_test.go",
		root + "/example_*_test.go", root + "/*/example*_test.go", "../integrations/example_test.go",
		"../integrations/oteltest/example_test.go",
		"../servicetest/example_test.go", "../servicetest/billing.go", "../servicetest/library.go", "../servicetest/parcels_local.go",
	} {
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
			if slices.Contains(programPages, d.name) && programHeader.MatchString(block) {
				continue // TestPrograms runs it
			}
			if d.name == firstServicesPage && fileHeader.MatchString(block) {
				continue // TestFirstServices runs it
			}
			if d.name == kubernetesPage && fileHeader.MatchString(block) {
				continue // TestKubernetesTutorialBuilds compiles it, and test/kubetest runs it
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

// TestError checks that the output in the errors guide is the verified output of its example.
func TestError(t *testing.T) {
	output := read(t, "docs/guides/errors.md").section(t, "Returning errors").block(t, "text")
	want := "// Output:\n// " + strings.ReplaceAll(output, "\n", "\n// ") + "\n}"
	if !strings.Contains(bare(read(t, "test/doctest/example_error_test.go").text), bare(want)) {
		t.Errorf("no example prints:\n%s", output)
	}
}
