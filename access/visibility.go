package access

import "github.com/mpreg/mpreg"

// MayList implements [hook.AccessRules]: a caller sees the functions that it may call.
func (g *guard) MayList(caller string) func(function string) bool {
	c := g.file.source.Latest(g.log).byName[caller]
	if c == nil || c.grant("mpreg.functions") != "" { // an unknown caller is in process, or entered through another node
		return nil
	}
	return c.sees
}

// MayDescribeAll reports whether the caller may describe any function, so that a node need not read the argument.
func (g *guard) MayDescribeAll(caller string) bool {
	c := g.file.source.Latest(g.log).byName[caller]
	return c != nil && c.grant("mpreg.describe") != ""
}

// sees reports whether c may call function at some loc.
func (c *caller) sees(function string) bool {
	return isLookup(function) || c.grant(canonicalName(function)) != ""
}

// mayDescribe lets c describe only the functions that it sees, unless it was granted mpreg.describe. It rejects
// arguments that it cannot read, because another node might be able to.
func (p *policy) mayDescribe(c *caller, args []mpreg.Value) (verdict, error) {
	var function string
	switch {
	case c.grant("mpreg.describe") != "":
	case len(args) == 0 || args[0].DecodeArgument(&function) != nil:
		return verdict{}, mpreg.Errorf(mpreg.InvalidArgument, "the first argument of mpreg.describe must be a function name")
	case !c.sees(function):
		return p.decide(c.Name, canonicalName(function), nil), nil
	}
	return p.decide(c.Name, "mpreg.describe", nil), nil
}
