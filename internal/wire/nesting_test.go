package wire

import (
	"strconv"
	"testing"
)

func TestNestingKnowsItsFunctions(t *testing.T) {
	var none *Nesting
	short := none.Enter("outer").Enter("inner")
	long := short
	for i := range maxCallers {
		long = long.Enter(strconv.Itoa(i))
	}
	for name, row := range map[string]struct {
		nesting  *Nesting
		function string
		want     bool
	}{
		"not nested":            {none, "outer", false},
		"the outermost":         {short, "outer", true},
		"an inner one":          {short, "inner", true},
		"another":               {short, "other", false},
		"too many to list":      {long, "other", true},
		"without the outermost": {(&Nesting{Calls: 1}).Enter("inner"), "other", true},
	} {
		if got := row.nesting.MayInclude(row.function); got != row.want {
			t.Errorf("%s: got %v, want %v", name, got, row.want)
		}
	}
}
