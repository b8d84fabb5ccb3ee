package route

import (
	"iter"
	"slices"
)

// InputParam describes a function's parameter for an input stream.
type InputParam struct {
	Position int
	Only     bool // the function has no other parameter
	Bytes    bool // its items are byte strings
	Reader   bool // it is an io.Reader, to which the boundaries between items mean nothing
}

// Input returns the parameter that takes an input stream. It reports false if there is none among the
// first six.
func (s Shape) Input() (p InputParam, ok bool) {
	i := s.inputPosition()
	if i < 0 {
		return p, false
	}
	kind := s.kind(i)
	return InputParam{Position: i, Only: s.form&formParams == 1, Bytes: kind != kindInput, Reader: kind == kindReader}, true
}

// WantsString reports whether argument i is known to be for a parameter of type string.
func (s Shape) WantsString(i int) bool {
	if s.form&formVariadic != 0 {
		i = min(i, int(s.form&formParams)-1)
	}
	return s.kind(i) == kindString
}

// Shapes yields the shapes of the offers of a function that have all of locs, starting with the local one, and may
// repeat them. A non-empty node restricts it to that node ID. The loop body must not call the table.
func (t *Table[R]) Shapes(function string, locs []string, node string) iter.Seq[Shape] {
	return func(yield func(Shape) bool) {
		local := t.local.Offer(function, locs)
		if local.Builtin {
			yield(Shape{})
			return
		}
		if local.Target != nil && (node == "" || node == t.local.Node.ID) && !yield(local.Target.Shape) {
			return
		}
		t.lookUp(function, lookup{locs: locs, node: node}, func(g *group[R], _ int) int {
			if node != "" {
				return continueIf(yield(g.on(node).Shape))
			}
			targets := g.targets
			if !g.mixed {
				targets = targets[:1]
			}
			return continueIf(!slices.ContainsFunc(targets, func(target *Target[R]) bool { return !yield(target.Shape) }))
		})
	}
}
