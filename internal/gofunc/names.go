package gofunc

import (
	"errors"
	"fmt"
	"hash/fnv"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// WithNames names a function's parameters, not counting its context, so that callers can pass them as keywords.
func WithNames(names []string) Option {
	names = append([]string{}, names...) // not nil, so that an empty list is checked too
	return func(f *Func) { f.names = names }
}

// nameSeparator joins names where a list cannot be used. A name has no control characters.
const nameSeparator = "\x00"

// checkNames returns an error unless each name can be sent as a keyword, and occurs once.
func checkNames(names []string) error {
	for i, name := range names {
		switch {
		case name == "":
			return errors.New("a parameter name is empty")
		case !utf8.ValidString(name) || strings.ContainsFunc(name, unicode.IsControl):
			return fmt.Errorf("parameter name %q has invalid UTF-8 or a control character", name)
		case utf8.RuneCountInString(name) > wire.MaxName:
			return fmt.Errorf("a parameter name is longer than %d characters", wire.MaxName)
		case slices.Contains(names[:i], name):
			return fmt.Errorf("parameter name %q is used twice", name)
		}
	}
	return nil
}

// compileNames checks the names against the parameters, and sets f.byKeyword.
func (f *Func) compileNames() error {
	if f.names == nil {
		return nil
	}
	last := len(f.params) - 1
	lastIsOpen := f.variadic || f.keywords != nil // callers can fill it without a name
	if len(f.names) != len(f.params) && (!lastIsOpen || len(f.names) != last) {
		return fmt.Errorf("want one name in Params for each parameter of %s except a context: got %d for %d",
			f.fn.Type(), len(f.names), len(f.params))
	}
	f.byKeyword = f.names
	if f.keywords == nil {
		return nil
	}
	for i, name := range f.names {
		switch {
		case i == last && (f.keywords.typ == nil || f.keywords.hasField(name)):
			f.byKeyword = f.names[:last] // the keyword keeps the meaning that it has without names
		case f.keywords.hasField(name):
			return fmt.Errorf("parameter name %q is also a keyword of %s; choose another name", name, f.keywords.typ)
		}
	}
	return nil
}

// NamesHash returns a hash of the keywords that name parameters. It is 0 only if there are none.
func (f *Func) NamesHash() uint8 {
	if len(f.byKeyword) == 0 {
		return 0
	}
	h := fnv.New32a()
	_, _ = h.Write([]byte(strings.Join(f.byKeyword, nameSeparator))) // a hash never fails
	return uint8(h.Sum32()%math.MaxUint8) + 1
}

// A binding assigns the arguments of a call to the parameters of a function that has names.
type binding struct {
	f     *Func
	args  []codec.Value          // by parameter
	given []source               // by parameter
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
