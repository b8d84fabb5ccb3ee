// Package put prepares the encoded arguments of a command for a reference that the caller adds by its path, as Command.Put
// does. A node can only replace a value, so one must be there.
package put

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/generated"
	"github.com/mpreg/mpreg/internal/outgoing"
	"github.com/mpreg/mpreg/internal/plan"
	"github.com/mpreg/mpreg/internal/wire"
)

// Pointer returns the JSON pointer for a place in cmd. A place is a pointer already, or the name of a keyword or of a field
// of the last argument.
func Pointer(cmd *wire.Command, place string) string {
	switch {
	case strings.HasPrefix(place, "/"):
		return place
	case len(cmd.Args) == 0 || cmd.Kwargs != nil:
		return plan.FormatPointer("kwargs", place)
	}
	return plan.FormatPointer("args", strconv.Itoa(len(cmd.Args)-1), place)
}

// Reserve makes sure that out has a value to replace at the JSON pointer place. args and kwargs are its arguments
// before encoding, and form is that of its function, or nil.
func Reserve(out *wire.Command, args []any, kwargs map[string]any, place string, form *generated.Form) error {
	steps, err := plan.ParsePointer(place)
	if err != nil {
		return err
	}
	if len(steps) < 2 {
		return errors.New(`want the name of a field, or a pointer such as "/args/0/image"`)
	}
	key, inner := steps[1], steps[2:]
	switch steps[0] {
	case "kwargs":
		v, there := out.Kwargs[key]
		if len(inner) > 0 && !there {
			return fmt.Errorf("keyword argument %q does not exist", key)
		}
		if out.Kwargs == nil {
			out.Kwargs = make(map[string]codec.Value)
		}
		out.Kwargs[key], err = withPlace(v, kwargs[key], inner, form)
		return err
	case "args":
		i, err := strconv.Atoi(key)
		if err != nil || i < 0 || i >= len(out.Args) {
			return fmt.Errorf("argument %q does not exist (indexes start at 0)", key)
		}
		out.Args[i], err = withPlace(out.Args[i], args[i], inner, form)
		return err
	}
	return errors.New("pointer must begin with /args/INDEX or /kwargs/KEY")
}

// withPlace returns v, the encoding of x, in a form in which a node can replace the value at path.
func withPlace(v codec.Value, x any, path []string, form *generated.Form) (_ codec.Value, err error) {
	if len(path) == 0 {
		return v, nil
	}
	if !wire.IsBuiltin(v.Codec()) { // it cannot be searched
		if v, err = outgoing.Encode(codec.CBOR{}, (&generated.In{Loose: true}).Of(form, reflect.ValueOf(x))); err != nil {
			return v, fmt.Errorf("an argument that contains a reference is encoded as CBOR: %w", err)
		}
	}
	if v, err = openMessages(v, x, path); err != nil {
		return v, err
	}
	if _, there := v.Get(path...); there {
		return v, nil
	}
	if err := checkField(x, path, form); err != nil {
		return v, err
	}
	return withNull(v, path)
}

// withNull returns v with null added at path, which must end in an object.
func withNull(v codec.Value, path []string) (codec.Value, error) {
	around, last := path[:len(path)-1], path[len(path)-1]
	span := plan.Locate(v, [][]string{around})[0]
	object := codec.Raw(v.Codec(), v.Bytes()[span.Start:span.End])
	members := make(map[string]codec.Value)
	if object.Decode(&members) != nil {
		var elements []codec.Value
		if _, err := strconv.Atoi(last); err == nil && object.Decode(&elements) == nil {
			return v, fmt.Errorf("index %s is out of range for a list of length %d; Put does not append", last, len(elements))
		}
		if len(around) == 0 {
			return v, errors.New(`argument is not an object; for another argument, use a pointer such as "/args/0/id"; ` +
				"to set a keyword, end the arguments with mpreg.Kwargs{}")
		}
		return v, fmt.Errorf("no object at %q; if that is an empty field with omitempty or omitzero, put the whole field instead",
			plan.FormatPointer(around...))
	}
	if members == nil || object.IsNull() {
		what := "argument"
		if len(around) > 0 {
			what = fmt.Sprintf("value at %q", plan.FormatPointer(around...))
		}
		return v, fmt.Errorf("%s is nil; pass a non-nil map or pointer, or a slice that has the element", what)
	}
	members[last] = codec.Value{}
	data, err := v.Codec().Append(nil, members)
	if err != nil {
		return v, err
	}
	return codec.Raw(v.Codec(), slices.Concat(v.Bytes()[:span.Start], data, v.Bytes()[span.End:])), nil
}
