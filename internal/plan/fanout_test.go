package plan_test

import (
	"testing"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/plan"
)

func TestSplit(t *testing.T) {
	for _, row := range []struct {
		value       any
		count       int
		tooMany, ok bool
	}{
		{nil, 0, false, true},
		{[]int{1, 2}, 2, false, true},
		{[]int{1, 2, 3}, 0, true, true},
		{"ab", 0, false, false},
		{[]byte{1, 2}, 0, false, false},
		{map[string]int{}, 0, false, false},
		{map[string]int{"2": 1}, 0, false, false}, // the key looks like an index beyond the limit
	} {
		for _, c := range []codec.Codec{codec.JSON{}, codec.CBOR{}} {
			v, err := codec.Encode(c, row.value)
			if err != nil {
				t.Fatal(err)
			}
			if elements, tooMany, ok := plan.Split(v, 2); len(elements) != row.count || tooMany != row.tooMany || ok != row.ok {
				t.Errorf("Split(%v in %s) = %v, %t, %t", row.value, c.Name(), elements, tooMany, ok)
			}
		}
	}
}
