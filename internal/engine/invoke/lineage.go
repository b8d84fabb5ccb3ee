package invoke

import (
	"context"

	"github.com/mpreg/mpreg/internal/registry"
)

// LineageOf returns the lineage of the call that ctx belongs to.
func LineageOf(ctx context.Context) registry.Lineage {
	s := ScopeOf(ctx)
	switch {
	case s == nil:
		return registry.Lineage{}
	case s.nesting != nil:
		return registry.Lineage{Tree: s.nesting.Tree, Nested: true}
	}
	return registry.Lineage{Tree: s.tree.Load()}
}
