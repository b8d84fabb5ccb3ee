package gofunc

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// A binding assigns the arguments of a call to the parameters of a function that has names.
type binding struct {
	f     *Func
	args  []codec.Value          // the argument of each parameter
	given []source               // how each of args was passed; the two have the same length
	rest  map[string]codec.Value // the keywords for the fields of the last parameter
}

// source says how a call passes an argument.
type source uint8

const (
	omitted source = iota
	byPosition
	byKeyword
)

// decodeNamed is like decode for a call with keywords, which may name parameters. It also returns the arguments
// in the order of the parameters.
func (f *Func) decodeNamed(fr *frame, args []codec.Value, kwargs map[string]codec.Value) ([]codec.Value, error) {
	b := binding{f: f}
	b.addPositional(args)
	if err := b.addKeywords(kwargs); err != nil {
		return nil, err
	}
	if err := b.checkComplete(); err != nil {
		return nil, err
	}
	return b.args, b.nameArgument(b.decode(fr))
}

// addPositional assigns the positional arguments. An input stream cannot be a keyword argument, so a final one
// skips the parameters before its own.
func (b *binding) addPositional(args []codec.Value) {
	n := max(len(args), len(b.f.params))
	b.args = make([]codec.Value, n)
	b.given = make([]source, n)
	for i, arg := range args {
		at := i
		if i == len(args)-1 && b.f.input != nil && wire.InputOf(arg) != nil {
			at = max(i, b.f.input.index)
		}
		b.args[at] = arg
		b.given[at] = byPosition
	}
}

// addKeywords assigns the keywords that name parameters, and collects the others.
func (b *binding) addKeywords(kwargs map[string]codec.Value) error {
	names := b.f.byKeyword
	used := 0
	for i, name := range names {
		v, ok := kwargs[name]
		if !ok {
			continue
		}
		if b.given[i] != omitted {
			return keywordMisuse(name, "argument %q passed both positionally and as a keyword; use one form", name)
		}
		b.args[i] = v
		b.given[i] = byKeyword
		used++
	}
	if used == len(kwargs) {
		return nil
	}
	b.rest = maps.Clone(kwargs)
	for _, name := range names {
		delete(b.rest, name)
	}
	for name := range b.rest {
		if !b.f.keywords.mayTake(name, names) {
			return unknownKeyword(name, slices.Concat(names, b.f.keywords.keys()))
		}
	}
	return nil
}

// checkComplete returns an error if a parameter that needs an argument has none, or the last one has two.
func (b *binding) checkComplete() error {
	f := b.f
	last := len(f.params) - 1
	if len(b.args) > len(f.params) && !f.variadic {
		return f.arityError(len(b.args))
	}
	if len(b.rest) > 0 && b.given[last] == byKeyword {
		name := f.names[last]
		return keywordMisuse(name, "argument %q passed both as a whole and as keywords for its fields; use one form", name)
	}
	required := len(f.params)
	if f.variadic || f.keywords != nil {
		required--
	}
	if i := slices.Index(b.given[:required], omitted); i >= 0 {
		e := keywordMisuse(f.names[i], "missing argument %q; the parameters are %s", f.names[i], strings.Join(f.names, ", "))
		e.Details["argument"] = int64(i)
		return e
	}
	return nil
}

// decode fills fr with a complete binding.
func (b *binding) decode(fr *frame) error {
	f := b.f
	last := len(f.params) - 1
	switch {
	case b.given[last] == omitted:
		return f.decode(fr, b.args[:last], b.rest)
	case b.given[last] == byPosition || !f.variadic:
		return f.decode(fr, b.args, b.rest)
	}
	if err := f.decode(fr, b.args[:last], nil); err != nil {
		return err
	}
	// One keyword holds the list of all variadic arguments.
	if err := fr.arrays.decode(b.args[last], fr.ptrs[last]); err != nil {
		return argumentError(last, f.params[last], err)
	}
	return f.validateParam(fr, last, false)
}

// nameArgument makes err, which may be nil, refer to an argument by the keyword that the caller used.
func (b *binding) nameArgument(err error) error {
	e, ok := err.(*rpcerr.Error) //nolint:errorlint // a wrapped one is the application's
	if !ok {
		return err
	}
	i, ok := e.Details["argument"].(int64)
	if ok && int(i) < len(b.given) && b.given[i] == byKeyword {
		name := b.f.names[i]
		e.Message = strings.Replace(e.Message, fmt.Sprintf("args[%d]", i), "keyword "+strconv.Quote(name), 1)
		e.Details["keyword"] = name
	}
	return e
}
