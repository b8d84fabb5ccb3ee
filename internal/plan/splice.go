package plan

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// Splice applies the substitutions that [Plan.Resolve] deferred to the executing node.
// fetched[n] is the value for splices[n]: the referenced part of the lease, or the
// splice's Value if that is not a lease. maxValue and keepCBOR act as in a [Plan].
// command is used in errors.
//
// Splice does not modify its inputs. It has the rules and errors of Resolve, and also
// returns a *[rpcerr.Error] with code 1004 for splices that do not match the arguments, or
// 1002 for a part that is still a lease.
func Splice(
	command string, args []codec.Value, kwargs map[string]codec.Value,
	splices []wire.Splice, fetched []Part, maxValue int, keepCBOR bool,
) ([]codec.Value, map[string]codec.Value, error) {
	if len(splices) == 0 {
		return args, kwargs, nil
	}
	bindings, err := spliceBindings(command, args, kwargs, splices)
	if err != nil {
		return nil, nil, err
	}
	s := splicer{
		command: command, sources: spliceSources(splices), keepCBOR: keepCBOR,
		max: maxValue, remaining: cmp.Or(maxValue, math.MaxInt),
	}
	for n := range splices {
		switch {
		case n >= len(fetched) || fetched[n].leased():
			return nil, nil, rpcerr.New(rpcerr.Internal, rpcerr.ExecutedMaybe, "command %q: result of %q was not fetched for the reference at %q",
				command, splices[n].Command, bindings[n].argumentPath()).WithCommand(command)
		case !fetched[n].OK && fetched[n].Err() != nil:
			return nil, nil, s.unreadableError(&bindings[n], fetched[n])
		case !fetched[n].OK && !splices[n].Optional:
			return nil, nil, s.missingPathError(&bindings[n])
		}
	}
	args, kwargs, _, err = s.fill(args, kwargs, bindings, slices.Clone(fetched[:len(splices)]))
	return args, kwargs, err
}

// spliceSources implements sources for bindings derived from splices.
type spliceSources []wire.Splice

func (s spliceSources) source(from int) string { return s[from].Command }

// spliceBindings converts splices to bindings. They come from another node, so it checks
// that they are in bounds, ordered and disjoint.
func spliceBindings(
	command string, args []codec.Value, kwargs map[string]codec.Value, splices []wire.Splice,
) ([]Binding, error) {
	bindings := make([]Binding, len(splices))
	for n := range splices {
		s := &splices[n]
		bindings[n] = Binding{
			Arg: s.Arg, Kwarg: s.Kwarg, Span: codec.Span{Start: s.Start, End: s.End},
			Pointer: s.Pointer, From: n, Path: s.Path, Default: s.Default,
		}
		problem := checkBinding(&bindings[n], args, kwargs)
		if problem == "" && n > 0 && !bindings[n-1].before(&bindings[n]) {
			problem = "overlaps or precedes the previous splice"
		}
		if problem != "" {
			return nil, invalidRequest(command, "command %q, splice %d: %s", command, n, problem)
		}
	}
	return bindings, nil
}

// checkBinding returns why b is invalid for the arguments, or "" if it is valid.
func checkBinding(b *Binding, args []codec.Value, kwargs map[string]codec.Value) string {
	switch _, ok := kwargs[b.Kwarg]; {
	case b.Arg < -1 || b.Arg >= len(args):
		return fmt.Sprintf("the command has no args[%d]", b.Arg)
	case b.Arg >= 0 && b.Kwarg != "":
		return "targets both a positional and a keyword argument"
	case b.Arg < 0 && !ok:
		return fmt.Sprintf("the command has no keyword argument %q", b.Kwarg)
	case b.Whole():
		return ""
	}
	v := b.argument(args, kwargs)
	switch {
	case !walkable(v):
		return fmt.Sprintf("codec %s does not support splicing", v.Codec().Name())
	case b.Span.Start < 0 || b.Span.Start >= b.Span.End || b.Span.End > len(v.Bytes()):
		return fmt.Sprintf("invalid byte range %d to %d in an argument of %d bytes", b.Span.Start, b.Span.End, len(v.Bytes()))
	}
	return ""
}

// before reports whether b precedes other without overlap. Positional arguments precede
// keywords. A whole-argument binding overlaps any other in that argument.
func (b *Binding) before(other *Binding) bool {
	if !b.sameArgument(other) {
		return cmp.Or(
			cmp.Compare(uint(b.Arg), uint(other.Arg)), // -1 comes last
			cmp.Compare(b.Kwarg, other.Kwarg)) < 0
	}
	return !b.Whole() && !other.Whole() && b.Span.End <= other.Span.Start
}
