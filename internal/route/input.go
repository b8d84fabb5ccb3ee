package route

import "iter"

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

// Shapes yields the shape of each offer of a function that has all of locs, starting with the local one.
// A non-empty node restricts it to that node ID. The loop body must not call the table.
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
		want, more := distinct(nil, locs), true
		t.eachGroup(function, func(g *group[R]) {
			if !more || !g.resources.has(appendMissing(nil, g.set.locs, want)) {
				return
			}
			for _, target := range g.targets {
				if more = node != "" && target.Node.ID != node || yield(target.Shape); !more {
					return
				}
			}
		})
	}
}
