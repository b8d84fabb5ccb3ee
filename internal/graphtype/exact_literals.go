package graphtype

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/mpreg/mpreg/internal/mirror"
	"github.com/mpreg/mpreg/internal/plan"
)

// ToMirrors replaces the originals among the arguments and the fallback of an exact command. It changes no slice or map of the
// caller. cmd.Encoded need not be set.
func (c *Checker) ToMirrors(cmd *Command, hasPuts bool) (err error) {
	cmd.Args = slices.Clone(cmd.Args)
	last := cmd.Signature.NumIn() - 2
	if cmd.Method.Variadic && cmd.Kwargs == nil && c.spreads(cmd, last) && (!hasPuts || len(cmd.Args) > last) {
		cmd.Args = append(cmd.Args[:last], append([]any(nil), cmd.Args[last:]...))
	}
	for i, arg := range cmd.Args {
		for _, p := range cmd.placesAt([]string{"args", strconv.Itoa(i)}) {
			if cmd.Args[i], err = c.toMirror(plan.FormatPointer(p.path...), arg, p.Plan); err != nil {
				return err
			}
		}
	}
	cmd.Kwargs = maps.Clone(cmd.Kwargs)
	for keyword, arg := range cmd.Kwargs {
		if cmd.Kwargs[keyword], err = c.keywordToMirror(cmd, keyword, arg); err != nil {
			return err
		}
	}
	result := cmd.planOf(resultKey)
	if result == nil || cmd.Fallback == nil || cmd.hasOutput() && c.standsFor(reflect.ValueOf(cmd.Fallback), cmd.result()) {
		return nil
	}
	if cmd.Fallback, err = c.toMirror("/fallback", cmd.Fallback, result); cmd.hasOutput() {
		cmd.Fallback = map[string]any{resultKey: cmd.Fallback}
	}
	return err
}

// keywordToMirror is toMirror for a keyword argument. If it may name several parameters, only its type can tell which.
func (c *Checker) keywordToMirror(cmd *Command, keyword string, arg any) (any, error) {
	places := cmd.placesAt([]string{"kwargs", keyword})
	t := reflect.TypeOf(arg)
	mayFit := t == nil || c.isUntyped(t) || slices.ContainsFunc(places, func(p place) bool { return fits(t, p.Mirror()) })
	for _, p := range places {
		isOriginal := !mayFit && counterpart(t, p.Original(), p.Mirror()) != nil
		if isOriginal || p.isField || len(places) == 1 {
			if m, err := c.toMirror(plan.FormatPointer("kwargs", keyword), arg, p.Plan); err == nil || isOriginal {
				return m, err
			}
		}
	}
	return arg, nil
}

// PutPlace returns the place in the mirrors for that of a Put, after [Checker.ToMirrors].
func (cmd *Command) PutPlace(place string) string {
	path := []string{"args", strconv.Itoa(len(cmd.Args) - 1), place}
	if strings.HasPrefix(place, "/") {
		path, _ = plan.ParsePointer(place)
	} else if cmd.Kwargs != nil {
		return place
	}
	if len(path) > 2 {
		for _, p := range cmd.placesAt(path) {
			return plan.FormatPointer(p.path...)
		}
	}
	return place
}

// spreads reports whether the arguments from the index last on are the elements of a variadic parameter, and not their list. For
// a single reference, [Checker.byMethods] decides.
func (c *Checker) spreads(cmd *Command, last int) bool {
	if len(cmd.Args) != last+1 {
		return len(cmd.Args) >= last
	}
	t, list := reflect.TypeOf(cmd.Args[last]), cmd.Method.Type.In(last+1)
	isUntypedList := t != nil && c.isUntyped(t) && t.Kind() != reflect.Map
	return !fits(t, list) && !fits(t, cmd.param(last)) && !t.Implements(c.Source) && !isUntypedList
}

// standsFor reports whether v is a struct that the generator has added, such as an output, and not what that holds.
func (c *Checker) standsFor(v reflect.Value, wrapper reflect.Type) bool {
	if v.Kind() != reflect.Map || !c.isUntyped(v.Type()) {
		return fits(v.Type(), wrapper)
	}
	return !slices.ContainsFunc(v.MapKeys(), func(key reflect.Value) bool { return !hasKey(wrapper, fmt.Sprint(key)) })
}

func hasKey(t reflect.Type, key string) bool {
	_, err := partAt(t, []string{key})
	return err == nil
}

// toMirror returns the mirror of x if that is an original of p, and otherwise x.
func (c *Checker) toMirror(pointer string, x any, p *mirror.Plan) (any, error) {
	v := reflect.ValueOf(x)
	if x == nil || p.Original() == p.Mirror() || v.Type().Implements(c.Source) {
		return x, nil
	}
	isUntyped, fitted := c.isUntyped(v.Type()), fits(v.Type(), p.Mirror())
	form := counterpart(v.Type(), p.Original(), p.Mirror())
	switch sent := carried(p.Mirror()); {
	case isUntyped && (form == nil || sent.Kind() == reflect.Struct && c.standsFor(v, sent)): // the struct around a pointer's target
		return c.elementsToMirrors(pointer, v, p)
	case form == nil && (fitted || isConstantOf(v, sent) || c.HasSource(v)):
		return x, nil
	case form == nil:
		return nil, mismatch(pointer, v, p.Original())
	}
	m := reflect.New(form).Elem()
	own, err := mirror.PlanFor(v.Type(), form)
	if err == nil {
		if err = own.ToMirror(m, v); err != nil && (fitted || isUntyped || c.HasSource(v)) {
			err = own.ToTemplate(m, v)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("cannot encode %s: %w", describe(pointer), err)
	}
	return m.Interface(), nil
}

// elementsToMirrors is toMirror for an untyped list or map. It leaves the keys that p lacks to [Checker.checkElements].
func (c *Checker) elementsToMirrors(pointer string, v reflect.Value, p *mirror.Plan) (_ any, err error) {
	var list []any
	object := make(map[string]any)
	for key, element := range v.Seq2() {
		name, m := fmt.Sprint(key), element.Interface()
		part, path := p.At([]string{name})
		if part == nil || v.Kind() != reflect.Map && len(path) > 1 {
			return v.Interface(), nil
		}
		if part.Original() != part.Mirror() {
			if m, err = c.toMirror(pointer+plan.FormatPointer(name), m, part); err != nil {
				return nil, err
			}
		}
		if v.Kind() != reflect.Map {
			list = append(list, m)
		} else if !insert(object, path, m) {
			return nil, fmt.Errorf("%s: has both %q and one of its fields", describe(pointer), path[0])
		}
	}
	switch {
	case len(object) > 0:
		return object, nil
	case len(list) > 0:
		return list, nil
	}
	return v.Interface(), nil
}

// nested is an object that insert has added for an embedded struct.
type nested map[string]any

// insert adds x at path, and reports false if another value is there.
func insert(object map[string]any, path []string, x any) bool {
	old, taken := object[path[0]]
	if len(path) == 1 {
		object[path[0]] = x
		return !taken
	}
	if !taken {
		old = nested{}
		object[path[0]] = old
	}
	inner, ok := old.(nested)
	return ok && insert(inner, path[1:], x)
}
