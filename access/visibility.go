package access

import (
	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/hook"
)

// MayList implements [hook.AccessRules]: a caller sees the functions that it may call.
func (g *guard) MayList(sender hook.Caller) func(function string) bool {
	r := g.rightsOf(sender)
	unknown := r.entry == nil && r.former == nil // the sender is in process, or entered through another node
	if unknown || r.grants("mpreg.functions") {
		return nil
	}
	return r.sees
}

// MayDescribeAll reports whether the caller may describe any function, so that a node need not read the argument.
func (g *guard) MayDescribeAll(sender hook.Caller) bool {
	return g.rightsOf(sender).grants("mpreg.describe")
}

// sees reports whether r allows a call of function at some loc.
func (r rights) sees(function string) bool {
	return isLookup(function) || r.grants(canonicalName(function))
}

// mayDescribe lets a caller describe only the functions that it sees, unless it was granted mpreg.describe. It rejects
// arguments that it cannot read, because another node might be able to.
func (r rights) mayDescribe(args []mpreg.Value) (verdict, error) {
	var function string
	switch {
	case r.grants("mpreg.describe"):
	case len(args) == 0 || args[0].DecodeArgument(&function) != nil:
		return verdict{}, mpreg.Errorf(mpreg.InvalidArgument, "the first argument of mpreg.describe must be a function name")
	case !r.sees(function):
		return r.decide(canonicalName(function), nil), nil
	}
	return r.decide("mpreg.describe", nil), nil
}
