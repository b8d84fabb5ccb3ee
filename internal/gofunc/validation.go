package gofunc

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"sync"

	"github.com/go-playground/validator/v10"
)

// sharedValidator is built once, on first use, because it caches type information.
var sharedValidator = sync.OnceValue(func() *validator.Validate {
	v := validator.New(validator.WithRequiredStructEnabled())
	v.RegisterTagNameFunc(func(f reflect.StructField) string {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		t := f.Type
		if t.Kind() == reflect.Pointer {
			t = t.Elem()
		}
		switch {
		case name == "" && f.Anonymous && t.Kind() == reflect.Struct:
			return embedded
		case name == "-":
			return ""
		}
		return name
	})
	return v
})

// embedded marks an embedded struct in a field path. It is removed later, because encoding flattens
// such structs.
const embedded = "\x00"

// check describes how to validate a parameter: not at all if empty, checkStruct, or one checkEach
// per level of slices and maps around its structs.
type check string

const (
	checkStruct check = "struct" // a struct or a pointer to one
	checkEach   check = ",omitempty,dive"
)

// newChecks returns the check of each parameter. It returns nil if there is nothing to
// validate, so that functions without validate tags pay nothing.
func newChecks(params []reflect.Type) ([]check, error) {
	var checks []check
	for i, p := range params {
		c, elem := checkOf(p)
		if c == "" || !hasValidateTag(elem, nil) {
			continue
		}
		if checks == nil {
			checks = make([]check, len(params))
		}
		checks[i] = c
		if err := checkTags(elem, make(map[reflect.Type]bool)); err != nil {
			return nil, fmt.Errorf("parameter %d: %w", i, err)
		}
	}
	return checks, nil
}

func checkOf(t reflect.Type) (check, reflect.Type) {
	var c check
	for seen := make(map[reflect.Type]bool); !seen[t]; t = t.Elem() {
		seen[t] = true // for recursive types such as type T []T
		switch t.Kind() {
		case reflect.Struct:
			return cmp.Or(c, checkStruct), t
		case reflect.Slice, reflect.Array, reflect.Map:
			c += checkEach
		case reflect.Pointer:
		default:
			return "", nil
		}
	}
	return "", nil
}

// hasValidateTag reports whether t has a validate tag at any depth.
func hasValidateTag(t reflect.Type, seen map[reflect.Type]bool) bool {
	if seen[t] {
		return false
	}
	if seen == nil {
		seen = make(map[reflect.Type]bool)
	}
	seen[t] = true // slice and map types can be recursive too
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return hasValidateTag(t.Elem(), seen)
	case reflect.Struct:
	default:
		return false
	}
	for field := range t.Fields() {
		if tag := field.Tag.Get("validate"); tag != "" && tag != "-" {
			return true
		}
		if hasValidateTag(field.Type, seen) {
			return true
		}
	}
	return false
}

// checkTags returns an error for an unknown validate tag at any depth of t, so that registration
// fails instead of the validator panicking during a call.
func checkTags(t reflect.Type, seen map[reflect.Type]bool) (err error) {
	if seen[t] {
		return nil
	}
	seen[t] = true
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return checkTags(t.Elem(), seen)
	case reflect.Struct:
	default:
		return nil
	}
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("validate tags of %s: %v", t, r)
		}
	}()
	_ = sharedValidator().Struct(reflect.New(t).Interface()) // only a panic matters
	for _, f := range reflect.VisibleFields(t) {
		if f.IsExported() && err == nil {
			err = checkTags(f.Type, seen)
		}
	}
	return err
}

// validate validates the decoded arguments, of which given were positional.
func (f *Func) validate(fr *frame, given int) error {
	for i := range f.checks {
		if err := f.validateParam(fr, i, f.keywords != nil && i == given); err != nil {
			return err
		}
	}
	return nil
}

// validateParam validates parameter i. keywords is set if it was filled from keyword arguments.
func (f *Func) validateParam(fr *frame, i int, keywords bool) error {
	if i >= len(f.checks) || f.checks[i] == "" || f.takesInputAt(i) {
		return nil
	}
	var err error
	if c := f.checks[i]; c == checkStruct {
		p := fr.params[i]
		for p.Kind() == reflect.Pointer && !p.IsNil() {
			p = p.Elem()
		}
		if p.Kind() == reflect.Struct {
			err = sharedValidator().Struct(p.Addr().Interface())
		}
	} else {
		err = sharedValidator().Var(fr.params[i].Interface(), string(c[1:]))
	}
	if err == nil {
		return nil
	}
	if keywords {
		return validationError(i, f.keywords, f.params[i], err)
	}
	return validationError(i, nil, f.params[i], err)
}

// fieldPath returns a field's path within a parameter of type t, as the caller knows it. Namespace
// starts with the struct's name unless that is anonymous or in a list. Generic type names contain
// dots, so cutting at the first dot would not work.
func fieldPath(f validator.FieldError, t reflect.Type) string {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	path := f.Namespace()
	if t.Kind() == reflect.Struct {
		path = strings.TrimPrefix(path, t.Name()+".")
	}
	path = strings.ReplaceAll(path, embedded+".", "")
	return strings.ReplaceAll(path, embedded, f.StructField())
}

// describeViolation says how a field fails validation. The rule "required" cannot tell an omitted
// value from a zero one, unless the field can be nil.
func describeViolation(f validator.FieldError) string {
	switch kind := f.Kind(); {
	case f.Param() != "":
		return fmt.Sprintf("fails rule %q", f.Tag()+"="+f.Param())
	case f.Tag() != "required":
		return fmt.Sprintf("fails rule %q", f.Tag())
	case kind == reflect.String || kind == reflect.Struct || kind == reflect.Array:
		return "is required and must not be empty"
	case kind == reflect.Bool:
		return "is required and must be true"
	case reflect.Int <= kind && kind <= reflect.Float64:
		return "is required and must not be zero"
	}
	return "is required"
}

// validationError lists the invalid fields by their JSON names. For keyword arguments it also names
// the first invalid keyword.
func validationError(argument int, keywords *keywordParam, t reflect.Type, err error) error {
	var fields validator.ValidationErrors
	if !errors.As(err, &fields) {
		return argumentError(argument, t, err)
	}
	problems := make([]string, len(fields))
	names := make([]any, len(fields))
	for i, f := range fields {
		path := fieldPath(f, t)
		problems[i] = path + " " + describeViolation(f)
		names[i] = path
	}
	what := fmt.Sprintf("args[%d]", argument)
	if keywords != nil {
		what = "keyword arguments"
	}
	e := invalidArgument("invalid %s: %s", what, strings.Join(problems, "; "))
	e.Details["argument"], e.Details["fields"] = int64(argument), names
	if keywords != nil {
		e.Details["keyword"] = keywords.keywordOf(fieldPath(fields[0], t))
	}
	return e
}
