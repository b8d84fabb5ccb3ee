package mpregprom

import (
	"os"
	"regexp"
	"slices"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

// TestBuiltinNames compares the list with the source that registers them, because no API lists them.
func TestBuiltinNames(t *testing.T) {
	source, err := os.ReadFile(testkit.Root("builtin.go"))
	testkit.Must(t, err)
	var want []string
	for _, match := range regexp.MustCompile(`"([\w.]+)": +Func\(`).FindAllSubmatch(source, -1) {
		want = append(want, string(match[1]))
	}
	slices.Sort(want)
	if !slices.Equal(builtinNames, want) {
		t.Errorf("builtinNames = %q, want %q", builtinNames, want)
	}
}
