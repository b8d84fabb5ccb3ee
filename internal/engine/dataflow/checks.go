package dataflow

import (
	"maps"
	"math"
	"slices"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/plan"
	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// Prepare applies the command's [plan.Step.Checks]. It gives c.Command the locs that come from results, and fails if one is
// invalid, or if an argument would get a null that it must not. A fan-out handles what its elements share, and each element
// only its own item.
func (c *Consumer) Prepare() *rpcerr.Error {
	for _, check := range c.table.job.Plan.Steps[c.Record.Index].Checks {
		if isElement := c.Record.parent != nil; check.Element != isElement {
			continue
		}
		part, ref := c.read(reference{c.table, check.Binding})
		if !check.IsLoc {
			if c.hasNull(check, part) {
				return ref.unusable("%s is or has null, which does not fit the type at %q", ref, check.Pointer)
			}
			continue
		}
		// Unlike a key, a loc is required even in a fallback, or the call would run on any shard.
		text, ok := wire.KeyOf(part.Value)
		if !ok || !part.OK || mayBeRounded(part.Value) {
			return ref.unusable("invalid loc: %s is not an integer or a non-empty string", ref)
		}
		if err := registry.CheckName("it", check.LocPrefix+text); err != nil {
			return ref.unusable("invalid loc from %s: %s", ref, rpcerr.Shorten(err.Error(), wire.MaxName))
		}
		located := *c.Command
		located.Locs = append(slices.Clip(located.Locs), check.LocPrefix+text)
		c.Command = &located
	}
	return nil
}

// mayBeRounded reports whether v is a float whose digits may differ from those in a loc, as those of 1.10 do.
func mayBeRounded(v codec.Value) bool {
	x, _ := v.Any()
	f, _ := x.(float64)
	return f != math.Trunc(f) || math.Abs(f) >= 1<<53
}

// hasNull reports whether the value of a check is or has a null that it forbids. part is what its path selects.
func (c *Consumer) hasNull(check plan.Check, part plan.Part) bool {
	if check.Merges() {
		return check.Depth > 0 && slices.ContainsFunc(c.table.records[check.From].list.parts(check.Binding).Elements, func(o plan.Override) bool {
			return hasNullAt(o.Part, check.Depth-1)
		})
	}
	if !part.OK { // which only a fallback may be, and then yields null
		return check.Depth == 0 && reference{c.table, check.Binding}.isFallback()
	}
	return hasNullAt(part, check.Depth)
}

// hasNullAt reports whether a part has null within the given levels of lists or maps.
func hasNullAt(part plan.Part, depth int) bool {
	if depth == 0 {
		return part.Value.IsNull()
	}
	tree, _ := part.Value.Any() // the function's node reports a value that cannot be decoded
	var search func(x any, depth int) bool
	search = func(x any, depth int) bool {
		var inner []any
		switch x := x.(type) {
		case []any:
			inner = x
		case map[string]any:
			inner = slices.Collect(maps.Values(x))
		case map[any]any:
			inner = slices.Collect(maps.Values(x))
		}
		return depth == 0 && x == nil || depth > 0 && slices.ContainsFunc(inner, func(y any) bool { return search(y, depth-1) })
	}
	return search(tree, depth)
}
