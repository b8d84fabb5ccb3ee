package changes_test

import (
	"reflect"
	"testing"

	"github.com/mpreg/mpreg/internal/changes"
)

func isShared(args ...any) bool {
	regions := changes.NewRegions()
	for _, arg := range args {
		regions.Add(changes.PlanFor(reflect.TypeOf(arg), form), reflect.ValueOf(arg))
	}
	return regions.Finish() != nil
}

func TestRegions(t *testing.T) {
	one, numbers, entries := new(pair), make([]int, 4), map[string]any{}
	cycle, doubling := new(thread), new(thread)
	cycle.Replies = []*thread{cycle}
	for range 200 {
		doubling = &thread{Replies: []*thread{doubling, doubling}}
	}
	many := make([]*pair, 5000)
	for i := range many {
		many[i] = new(pair)
	}
	for name, c := range map[string]struct{ got, want bool }{
		"one pointer twice":      {isShared(one, one), true},
		"a pointer into another": {isShared(one, &one.B), true},
		"within an array":        {isShared([2]*pair{one, one}), true},
		"within a map":           {isShared(map[int]*pair{1: one}, one), true},
		"overlapping slices":     {isShared(numbers[:3], numbers[2:]), true},
		"one map twice":          {isShared(entries, entries), true},
		"within an any":          {isShared([]any{entries}, entries), true},
		"a cycle":                {isShared(cycle), true},
		"countless paths":        {isShared(doubling), true},
		"the last of many":       {isShared(many, many[len(many)-1]), true},
		"many":                   {isShared(many, one), false},
		"adjacent slices":        {isShared(numbers[:2], numbers[2:]), false},
		"empty slices":           {isShared(numbers[:0], numbers[:0], numbers), false},
		"empty structs":          {isShared(new(struct{}), new(struct{})), false},
		"nil":                    {isShared((*pair)(nil), (*pair)(nil), []any{nil, nil}), false},
	} {
		if c.got != c.want {
			t.Errorf("%s: got %v, want %v", name, c.got, c.want)
		}
	}
}
