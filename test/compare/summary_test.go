package compare_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/test/compare"
)

func numbered(n int) (differences []compare.Difference) {
	for i := range n {
		differences = append(differences, compare.Difference{Input: compare.Input(fmt.Sprintf("value=%02d route=put", i)), Was: "a", Now: "b"})
	}
	return differences
}

func TestSampleShowsInputsAndBothOutcomes(t *testing.T) {
	const want = `Showing 2 of 4:
value=00 route=put
    was: a
    now: b
value=02 route=put
    was: a
    now: b`
	if got := compare.Sample(numbered(4), 2); got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
	if got := compare.Sample(numbered(1), 2); !strings.HasPrefix(got, "Showing 1 of 1:") {
		t.Errorf("a sample of 2 from 1 difference: got %q, want that difference once", got)
	}
}

func TestExtent(t *testing.T) {
	if got, want := compare.Extent(numbered(2)), "value: 00, 01\nroute: put"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if got, want := compare.Extent(numbered(23)), "19, and 3 more\nroute: put"; !strings.HasSuffix(got, want) {
		t.Errorf("got %q, want it to end with %q", got, want)
	}
}
