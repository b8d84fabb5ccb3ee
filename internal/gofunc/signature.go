package gofunc

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/mpreg/mpreg/internal/generated"
)

// A signature is what follows from the type of a function and the names of its parameters. It is read-only once compiled.
type signature struct {
	// params are the parameters without the context. A variadic T and an input stream of T both appear as []T.
	params       []reflect.Type
	takesContext bool
	variadic     bool
	input        *inputParam     // nil if the function takes no input stream
	keywords     *keywordParam   // nil if the last parameter takes no keywords, as a variadic one never does
	kwargs       reflect.Type    // the map type that takes all keywords
	form         *generated.Form // how callers without generated code see the values; usually nil

	// names has a name for each parameter, except perhaps the last, or is nil. byKeyword is a prefix of names: those
	// that callers can use as keywords.
	names, byKeyword []string

	// result is the type of the result or, if stream is set, of an item. It is nil if the function has no result.
	result       reflect.Type
	stream       bool
	resultSize   sizer // of a result or item; nil if the size is fixed or cannot be guessed
	returnsError bool

	// These say what decoding may show to application code, and so which memory a call may reuse.
	hidesArgumentBytes bool  // see SeesArgumentBytes
	seesValues         bool  // an argument may reach the function without being decoded
	exposed            []int // indexes of the parameters whose address application code may see

	expandsArrays bool  // an argument may take far more memory than its encoding; see ArrayBudget
	typeErr       error // why JSON and CBOR cannot carry its types; see checkType
}

// compile checks the function's type and precomputes what calls need.
func (f *Func) compile() error {
	t := f.fn.Type()
	f.variadic = t.IsVariadic()
	for i := range t.NumIn() {
		in := t.In(i)
		if in == contextType {
			if i > 0 {
				return fmt.Errorf("%s: context.Context must be the first parameter", t)
			}
			f.takesContext = true
			continue
		}
		if err := f.addParam(in, i == t.NumIn()-1); err != nil {
			return fmt.Errorf("args[%d] of %s: %w", len(f.params), t, err) // as callers count, without the context
		}
	}
	if err := f.compileResults(t); err != nil {
		return err
	}
	if n := len(f.params); n > 0 && !f.variadic {
		f.keywords = f.newKeywordParam(f.params[n-1])
	}
	if err := f.compileNames(); err != nil {
		return err
	}
	if f.result != nil {
		f.resultSize = newSizer(f.result, f.form, maxSizeDepth)
	}
	f.seesValues = f.input != nil || slices.ContainsFunc(f.params, func(p reflect.Type) bool {
		return containsType(p, func(t reflect.Type) bool { return t == valueType })
	})
	f.hidesArgumentBytes = !f.stream && f.input == nil &&
		!slices.ContainsFunc(f.params, func(p reflect.Type) bool { return mayKeepInput(p, false) })
	f.expandsArrays = slices.ContainsFunc(f.params, expandsArrays)
	var err error
	f.checks, err = f.newChecks()
	return err
}

// addParam checks a parameter other than the context, and appends it to f.params.
func (f *Func) addParam(t reflect.Type, isLast bool) error {
	err := inputHint(t)
	item, isInput := inputItem(t)
	if isInput {
		err = f.addInput(t, item)
		t = reflect.SliceOf(item)
	}
	if err != nil {
		return err
	}
	optional := isLast && (f.variadic || f.newKeywordParam(t).mayBeEmpty())
	if err := f.checkType(t, toDecode, optional); err != nil {
		return err
	}
	if !isInput && ExposesAddress(t) {
		f.exposed = append(f.exposed, len(f.params))
	}
	f.params = append(f.params, t)
	return nil
}

func (f *Func) compileResults(t reflect.Type) error {
	results := make([]reflect.Type, t.NumOut())
	for i := range results {
		results[i] = t.Out(i)
	}
	if n := len(results); n > 0 && results[n-1] == errorType {
		f.returnsError = true
		results = results[:n-1]
	}
	switch len(results) {
	case 0:
		return nil
	case 1:
		f.result = results[0]
		if item, ok := streamItem(f.result); ok {
			f.result = item
			f.stream = true
		}
		if f.result.Implements(errorType) {
			if f.stream {
				return fmt.Errorf("%s streams errors as items; yield the error as the second value instead", t)
			}
			return fmt.Errorf("%s returns %s, which would be sent as a result; declare the return type as error", t, f.result)
		}
		if err := f.checkType(f.result, toEncode, true); err != nil {
			return fmt.Errorf("result of %s: %w", t, err)
		}
		return nil
	default:
		return fmt.Errorf("%s returns %d values, but at most one result and a final error are supported; return a struct", t, t.NumOut())
	}
}
