package mpreg

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/gofunc"
	"github.com/mpreg/mpreg/internal/plan"
	"github.com/mpreg/mpreg/internal/wire"
)

// addPuts adds the references from [Command.Put] to out. args and kwargs are the arguments before encoding.
func (e *argumentEncoder) addPuts(out *wire.Command, args []any, kwargs Kwargs) error {
	for _, p := range e.command.puts {
		from, ok := Ref{}, false
		if p.from != nil {
			from, ok = p.from.ref()
		}
		if !ok || from.command.request != e.command.request {
			return errOtherRequest
		}
		place := p.place
		switch n := len(args); {
		case strings.HasPrefix(place, "/"):
		case n == 0 || out.Kwargs != nil:
			place = plan.FormatPointer("kwargs", place)
		default:
			place = plan.FormatPointer("args", strconv.Itoa(n-1), place)
		}
		if err := reservePlace(out, args, kwargs, place); err != nil {
			return newError(InvalidArgument, ExecutedNo, "Put(%q): %w", p.place, err)
		}
		if e.refs.Has(place) {
			return newError(InvalidArgument, ExecutedNo, "Put(%q): path already holds a reference", p.place)
		}
		e.addRef(place, from)
	}
	return nil
}

// reservePlace makes sure that out has a value to replace at the JSON pointer place.
func reservePlace(out *wire.Command, args []any, kwargs Kwargs, place string) error {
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
			out.Kwargs = make(map[string]Value)
		}
		out.Kwargs[key], err = withPlace(v, kwargs[key], inner)
		return err
	case "args":
		i, err := strconv.Atoi(key)
		if err != nil || i < 0 || i >= len(out.Args) {
			return fmt.Errorf("argument %q does not exist (indexes start at 0)", key)
		}
		out.Args[i], err = withPlace(out.Args[i], args[i], inner)
		return err
	}
	return errors.New("pointer must begin with /args/INDEX or /kwargs/KEY")
}

// withPlace returns v, the encoding of x, in a form in which a node can replace the value at path.
func withPlace(v Value, x any, path []string) (_ Value, err error) {
	if len(path) == 0 {
		return v, nil
	}
	if !wire.IsBuiltin(v.Codec()) { // it cannot be searched
		if v, err = gofunc.EncodePart(codec.CBOR{}, x); err != nil {
			return v, fmt.Errorf("an argument that contains a reference is encoded as CBOR: %w", err)
		}
	}
	if v, err = gofunc.OpenMessages(v, x, path); err != nil {
		return v, err
	}
	if _, there := v.Get(path...); there {
		return v, nil
	}
	if err := gofunc.CheckField(x, path); err != nil {
		return v, err
	}
	return withNull(v, path)
}

// withNull returns v with null added at path, which must end in an object.
func withNull(v Value, path []string) (Value, error) {
	around, last := path[:len(path)-1], path[len(path)-1]
	span := plan.Locate(v, [][]string{around})[0]
	object := codec.Raw(v.Codec(), v.Bytes()[span.Start:span.End])
	members := make(map[string]Value)
	if object.Decode(&members) != nil {
		if len(around) == 0 {
			return v, errors.New("argument is not an object; to set a keyword, end the arguments with mpreg.Kwargs{}")
		}
		return v, fmt.Errorf("no object at %q", plan.FormatPointer(around...))
	}
	if members == nil || object.IsNull() {
		what := "argument"
		if len(around) > 0 {
			what = fmt.Sprintf("value at %q", plan.FormatPointer(around...))
		}
		return v, fmt.Errorf("%s is nil; pass a non-nil map or pointer, or a slice that has the element", what)
	}
	members[last] = Value{}
	data, err := v.Codec().Append(nil, members)
	if err != nil {
		return v, err
	}
	return codec.Raw(v.Codec(), slices.Concat(v.Bytes()[:span.Start], data, v.Bytes()[span.End:])), nil
}
