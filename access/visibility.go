package access

import (
	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// MayList implements [hook.ListFilter]: a caller sees the functions that it may call.
func (g *guard) MayList(caller string) func(function string) bool {
	c := g.file.source.Latest(g.log).byName[caller]
	if c == nil || c.seesAll() { // an unknown caller is in process, or entered through another node
		return nil
	}
	return c.sees
}

// seesAll reports whether c may learn of functions that it may not call.
func (c *caller) seesAll() bool { return c.grant("mpreg.functions") != "" }

// sees reports whether c may call function at some loc.
func (c *caller) sees(function string) bool {
	return isLookup(function) || c.grant(canonicalName(function)) != ""
}

// restrictedSubjects returns the functions that a call asks about, if c may ask only about those that it sees.
// It rejects arguments that it cannot read, because another node might be able to.
func (c *caller) restrictedSubjects(inv *mpreg.Invocation) ([]string, error) {
	switch f := inv.Function; {
	case f == "mpreg.describe" && c.grant(f) == "", f == "mpreg.providers" && !c.seesAll():
		var function string
		if len(inv.Args) == 0 || inv.Args[0].DecodeArgument(&function) != nil {
			return nil, mpreg.Errorf(mpreg.InvalidArgument, "the first argument of %s must be a function name", f)
		}
		return []string{function}, nil
	case f == "mpreg.explain" && !c.seesAll():
		if len(inv.Args) == 0 {
			return nil, mpreg.Errorf(mpreg.InvalidArgument, "the argument of %s must be a request", f)
		}
		functions, err := functionsOf(inv.Args[0])
		if err != nil {
			return nil, rpcerr.Export(rpcerr.From(err))
		}
		return functions, nil
	}
	return nil, nil
}

// functionsOf returns the functions that a request calls.
func functionsOf(request mpreg.Value) ([]string, error) {
	message, err := request.In(codec.JSON{})
	if err != nil {
		return nil, err
	}
	r, err := wire.ParseRequest(message.Bytes())
	if err != nil {
		return nil, err
	}
	functions := make([]string, len(r.Commands))
	for i := range r.Commands {
		functions[i] = r.Commands[i].Function
	}
	return functions, nil
}
