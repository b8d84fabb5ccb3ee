package compare

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Sample prints up to n differences from all over a list, because adjacent ones usually have the same cause.
func Sample(differences []Difference, n int) string {
	n = min(n, len(differences))
	lines := []string{fmt.Sprintf("Showing %d of %d:", n, len(differences))}
	for i := range n {
		lines = append(lines, differences[i*len(differences)/n].String())
	}
	return strings.Join(lines, "\n")
}

// maxExtentValues is the most values that [Extent] names for one dimension.
const maxExtentValues = 20

// Extent prints the values that each dimension has among the differences, which shows what they have in common.
func Extent(differences []Difference) string {
	var lines []string
	for _, dimension := range dimensions {
		seen := make(map[string]bool)
		for _, d := range differences {
			seen[d.Input.Get(dimension)] = true
		}
		delete(seen, "")
		values := slices.Sorted(maps.Keys(seen))
		if more := len(values) - maxExtentValues; more > 0 {
			values = append(values[:maxExtentValues], fmt.Sprintf("and %d more", more))
		}
		if len(values) > 0 {
			lines = append(lines, fmt.Sprintf("%s: %s", dimension, strings.Join(values, ", ")))
		}
	}
	return strings.Join(lines, "\n")
}
