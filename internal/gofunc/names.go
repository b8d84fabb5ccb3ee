package gofunc

import (
	"errors"
	"fmt"
	"hash/fnv"
	"math"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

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
		case i == last && (f.keywords.isMap() || f.keywords.hasField(name)):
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
