package wire

import (
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/go-playground/validator/v10"

	"github.com/mpreg/mpreg/internal/rpcerr"
)

// tagValidator returns the shared validator, which caches type information. It is built
// lazily so that merely importing mpreg costs nothing.
var tagValidator = sync.OnceValue(func() *validator.Validate {
	v := validator.New(validator.WithRequiredStructEnabled())
	v.RegisterTagNameFunc(func(f reflect.StructField) string {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		return name
	})
	if err := v.RegisterValidation("maxbytes", maxBytes); err != nil {
		panic(err) // unreachable: only an empty rule name fails
	}
	return v
})

// maxBytes implements the rule maxbytes=N. The built-in rule max counts characters.
func maxBytes(f validator.FieldLevel) bool {
	limit, err := strconv.Atoi(f.Param())
	return err == nil && len(f.Field().String()) <= limit
}

// validate checks a decoded message against its validate struct tags.
func validate(m any) error { return validateAt(m, "") }

// validateAt is like validate for the part of a message at path. Lists of structs are
// validated one entry at a time, because the validator would otherwise collect an error of
// about 1 KB for every invalid entry.
func validateAt(m any, path string) error {
	err := tagValidator().Struct(m)
	if err == nil {
		return nil
	}
	var fields validator.ValidationErrors
	if !errors.As(err, &fields) || len(fields) == 0 {
		return errorf(rpcerr.InvalidRequest, "malformed message")
	}
	_, field, _ := strings.Cut(fields[0].Namespace(), ".") // strip the Go type name
	return fieldError(path+field, fields[0])
}

// validateSlow is like Validate but always runs the validator on the top-level fields.
func (r *Request) validateSlow() error {
	if err := validate(r); err != nil {
		return err
	}
	for i := range r.Commands {
		c := &r.Commands[i]
		if c.triviallyValid() {
			continue
		}
		path := fmt.Sprintf("cmds[%d].", i)
		err := validateAt(c, path)
		if err == nil {
			err = c.Refs.validate(path)
		}
		if err == nil && c.Options != nil {
			err = validateAt(c.Options, path)
		}
		if e, ok := errors.AsType[*rpcerr.Error](err); ok && c.Name != "" {
			return e.WithCommand(truncate(c.Name))
		} else if err != nil {
			return err
		}
	}
	return nil
}

// triviallyValid reports whether every field of r is too small to violate any rule. It
// lets nearly all requests skip the validator, which is slower than decoding. A false
// result does not mean that r is invalid: the struct tags are authoritative.
func (r *Request) triviallyValid() bool {
	if r.U == "" && r.ID == 0 || len(r.U) > trivialSize || len(r.Commands) == 0 || len(r.Commands) > MaxCommands ||
		r.Refs != "" && r.Refs != RefsExplicit || r.TimeoutMS < 0 || !areTrivialNames(r.Return) ||
		r.Window < 0 || r.Window > maxWindow || !isWindowBytes(r.WindowBytes) || r.HedgeMS < 0 ||
		max(len(r.Traceparent), len(r.ClusterID), len(r.Node), len(r.OnBehalfOf)) > trivialSize || len(r.Headers) > MaxHeaders {
		return false
	}
	if r.Headers != nil { // even ranging over an empty map has a cost
		for key, value := range r.Headers {
			if !isTrivialName(key) || len(value) > trivialSize {
				return false
			}
		}
	}
	for i := range r.Commands {
		if !r.Commands[i].triviallyValid() {
			return false
		}
	}
	return true
}

func (c *Command) triviallyValid() bool {
	if !isTrivialName(c.Name) || !isTrivialName(c.Function) || !areTrivialNames(c.Locs) || !c.Options.triviallyValid() {
		return false
	}
	if c.Kwargs == nil && c.Refs == nil {
		return true // even ranging over an empty map has a cost
	}
	for key := range c.Kwargs {
		if len(key) > trivialSize {
			return false
		}
	}
	for i := range c.Refs {
		if len(c.Refs[i].Pointer) > trivialSize {
			return false
		}
	}
	return true
}

const trivialSize = 128

func isTrivialName(s string) bool { return s != "" && len(s) <= trivialSize }

func areTrivialNames(list []string) bool {
	if len(list) > MaxCallLocs { // the lowest limit of any list of names
		return false
	}
	for _, s := range list {
		if s == "" || len(s) > MaxName {
			return false
		}
	}
	return true
}

func fieldError(path string, f validator.FieldError) *rpcerr.Error {
	name := fieldName(path)
	path = truncate(path)
	switch f.Tag() {
	case "required", "min":
		return errorf(rpcerr.InvalidRequest, "field %q is missing or empty", path)
	case "gte":
		return errorf(rpcerr.InvalidRequest, "field %q must be at least %s", path, f.Param())
	case "lte":
		return errorf(rpcerr.InvalidRequest, "field %q must be at most %s", path, f.Param())
	case "oneof":
		return errorf(rpcerr.InvalidRequest, `field %q must be "%s"`, path, strings.ReplaceAll(f.Param(), " ", `" or "`))
	case "max", "maxbytes":
		unit := "entries"
		if f.Tag() == "maxbytes" {
			unit = "bytes"
		} else if f.Kind() == reflect.String {
			unit = "characters"
		}
		limit, _ := strconv.ParseInt(f.Param(), 10, 64)
		return limitError(name+"_"+unit, limit, "field %q has more than %d %s", path, limit, unit)
	default:
		return errorf(rpcerr.InvalidRequest, "field %q is invalid", path)
	}
}

// fieldName returns the field that path refers to, such as "locs" for cmds[3].locs[0].
// Limits are named after the field because they apply to all entries alike.
func fieldName(path string) string {
	if _, field, ok := strings.Cut(path, "]."); ok && strings.HasPrefix(path, "cmds[") {
		path = field
	}
	name, _, _ := strings.Cut(path, "[")
	return name
}

// fieldChecker validates frequent messages by hand, because the tag-based validator is
// slower than decoding itself. It keeps only the first error.
type fieldChecker struct {
	list  string // the list being checked, or "" for top-level fields
	index int
	locs  int // total locs of all offers so far
	err   *rpcerr.Error
}

// at selects the list entry that subsequent checks refer to.
func (b *fieldChecker) at(list string, index int) { b.list, b.index = list, index }

func (b *fieldChecker) path(field string) string {
	if b.list == "" {
		return field
	}
	return fmt.Sprintf("%s[%d].%s", b.list, b.index, field)
}

func (b *fieldChecker) fail(field, format string, args ...any) {
	if b.err == nil {
		b.err = errorf(rpcerr.InvalidRequest, "field %q %s", b.path(field), fmt.Sprintf(format, args...))
	}
}

// atMost rejects a field whose size n, measured in unit, exceeds limit.
func (b *fieldChecker) atMost(field string, n, limit int, unit string) {
	if n > limit && b.err == nil {
		b.err = limitError(fieldName(field)+"_"+unit, int64(limit), "field %q has more than %d %s", b.path(field), limit, unit)
	}
}

// chars limits the length of s in characters.
func (b *fieldChecker) chars(field, s string, limit int) {
	if len(s) > limit { // otherwise there is no need to count runes
		b.atMost(field, utf8.RuneCountInString(s), limit, "characters")
	}
}

// name checks that s has 1 to MaxName characters.
func (b *fieldChecker) name(field, s string) {
	if s == "" {
		b.fail(field, "is empty")
	}
	b.chars(field, s, MaxName)
}

// names checks a list of at most limit names.
func (b *fieldChecker) names(field string, list []string, limit int) {
	b.atMost(field, len(list), limit, "entries")
	for i, s := range list {
		if s == "" || len(s) > MaxName {
			b.name(fmt.Sprintf("%s[%d]", field, i), s)
		}
		if b.err != nil {
			return
		}
	}
}

// str limits the length of s in bytes. It rejects invalid UTF-8, because a sanitized
// string would identify a different node.
func (b *fieldChecker) str(field, s string, limit int) {
	b.atMost(field, len(s), limit, "bytes")
	if !utf8.ValidString(s) {
		b.fail(field, "is not valid UTF-8")
	}
}

// id checks a node ID.
func (b *fieldChecker) id(field, s string) {
	if s == "" {
		b.fail(field, "is empty")
	}
	b.str(field, s, maxNodeID)
}

// number checks that n is in [1, limit].
func (b *fieldChecker) number(field string, n, limit uint64) {
	if n == 0 || n > limit {
		b.fail(field, "is %d, must be between 1 and %d", n, limit)
	}
}
