package graphtype

import (
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/mpreg/mpreg/internal/mirror"
)

// The definition of an exact function has mirrors and an output, but a graph may use the types of its method. Whatever fits the
// definition keeps that meaning. Only the rest is compared with the method.
//
// This file relates the two. exact_literals.go converts arguments and fallbacks, exact_references.go rewrites references, and
// exact_results.go converts results.

// resultKey is the key of the method's first result in an output.
const resultKey = "result"

// hasOutput reports whether the exact function of cmd returns an output, and not a stream.
func (cmd *Command) hasOutput() bool { return cmd.result().Kind() == reflect.Struct }

// planOf returns the plan of the part of the output with a key, or that of a stream for resultKey. It returns nil if there is none.
func (cmd *Command) planOf(key string) *mirror.Plan {
	own, output := cmd.Method.Type, cmd.result()
	if !cmd.hasOutput() {
		if key != resultKey {
			return nil
		}
		return planFor(own.Out(0), output)
	}
	for f := range output.Fields() {
		if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); name != key || f.Name == "Changed" {
			continue
		}
		if number, err := strconv.Atoi(strings.TrimPrefix(f.Name, "Arg")); err == nil {
			return planFor(own.In(number), f.Type)
		}
		return planFor(own.Out(f.Index[0]), f.Type)
	}
	return nil
}

// planFor returns nil if the types do not fit, as with an io.Reader. Such a value must then fit the definition.
func planFor(original, form reflect.Type) *mirror.Plan {
	p, _ := mirror.PlanFor(original, form)
	return p
}

// A place is a part of the arguments of an exact command.
type place struct {
	*mirror.Plan
	path    []string // in the mirrors, beginning with "args" or "kwargs"
	isField bool     // its keyword names a field of the last parameter
}

// placesAt returns the places for which a path into the arguments may stand. A keyword has several; see [Checker.checkKeyword].
func (cmd *Command) placesAt(path []string) (places []place) {
	add := func(i int, prefix, rest []string) {
		if param := planFor(cmd.Method.Type.In(i+1), cmd.Signature.In(i+1)); param != nil {
			if part, inMirror := param.At(rest); part != nil {
				places = append(places, place{part, slices.Concat(prefix, inMirror), len(prefix) == 1})
			}
		}
	}
	params := cmd.Signature.NumIn() - 1
	if i, err := strconv.Atoi(path[1]); path[0] == "args" && err == nil && 0 <= i && i < params {
		add(i, path[:2], path[2:])
	}
	if t := carried(cmd.Signature.In(params)); path[0] == "kwargs" && !isOpaque(t) && t.Kind() == reflect.Struct && hasKey(t, path[1]) {
		add(params-1, path[:1], path[1:])
	}
	for i := len(cmd.Args); path[0] == "kwargs" && i < params; i++ {
		add(i, path[:2], path[2:])
	}
	return places
}

// counterpart returns the mirror of t, if t is the original except for pointers and the kind of its lists. Otherwise it returns nil.
func counterpart(t, original, form reflect.Type) reflect.Type {
	wrap := func(of func(reflect.Type) reflect.Type, inner reflect.Type) reflect.Type {
		if inner == nil {
			return nil
		}
		return of(inner)
	}
	switch kind := original.Kind(); {
	case t == original:
		return form
	case t.Kind() == reflect.Pointer && t.Name() == "":
		return wrap(reflect.PointerTo, counterpart(t.Elem(), original, form))
	case kind == reflect.Pointer && original.Name() == "":
		return counterpart(t, original.Elem(), form.Elem())
	case kind == reflect.Func:
		return counterpart(t, carried(original), carried(form))
	case t.Kind() != kind || form.Kind() != kind || t.Name() != "" && original.Name() != "":
	case kind == reflect.Slice:
		return wrap(reflect.SliceOf, counterpart(t.Elem(), original.Elem(), form.Elem()))
	case kind == reflect.Map && t.Key() == original.Key():
		mapOf := func(elem reflect.Type) reflect.Type { return reflect.MapOf(form.Key(), elem) }
		return wrap(mapOf, counterpart(t.Elem(), original.Elem(), form.Elem()))
	}
	return nil
}
