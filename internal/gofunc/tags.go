package gofunc

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/go-playground/validator/v10"
)

// hasValidateTag reports whether t has a validate tag at any depth.
func hasValidateTag(t reflect.Type) bool {
	for _, s := range structsIn(t) {
		for field := range s.Fields() {
			if tag := field.Tag.Get("validate"); tag != "" && tag != "-" {
				return true
			}
		}
	}
	return false
}

// structsIn returns the struct types that the validator may reach in a value of type t, innermost first.
func structsIn(t reflect.Type) (structs []reflect.Type) {
	seen := make(map[reflect.Type]bool)
	var visit func(reflect.Type)
	visit = func(t reflect.Type) {
		if seen[t] {
			return
		}
		seen[t] = true
		switch t.Kind() {
		case reflect.Map:
			visit(t.Key())
			visit(t.Elem())
		case reflect.Pointer, reflect.Slice, reflect.Array:
			visit(t.Elem())
		case reflect.Struct:
			for f := range t.Fields() {
				if f.IsExported() || f.Anonymous {
					visit(f.Type)
				}
			}
			structs = append(structs, t)
		}
	}
	visit(t)
	return structs
}

// checkTags returns an error for an invalid validate tag at any depth of t, so that registration fails
// instead of a call.
//
// The validator notices a bad parameter, or a rule that does not fit its field, only when it evaluates
// the rule, and then it panics. An omitempty, an empty list or another rule may keep it from getting that
// far, so each rule is evaluated by itself on a sample value.
func checkTags(t reflect.Type) error {
	for _, s := range structsIn(t) {
		for f := range s.Fields() {
			if tag := f.Tag.Get("validate"); tag != "" && tag != "-" && (f.IsExported() || f.Anonymous) {
				if err := checkTag(s, f, tag); err != nil {
					return fmt.Errorf("field %s of %s: invalid validate tag %q: %w", f.Name, s, tag, err)
				}
			}
		}
	}
	return nil
}

func checkTag(parent reflect.Type, f reflect.StructField, tag string) error {
	if err := evaluate(reflect.New(parent), f, tag); err != nil { // the syntax
		return err
	}
	before, after := "", "" // take a rule to the elements or keys that it applies to
	for part := range strings.SplitSeq(tag, ",") {
		var rules []string
		switch part {
		case "omitempty", "omitnil", "omitzero", "structonly", "nostructlevel":
		case "keys":
			before += "keys,"
			after = ",endkeys"
		case "endkeys":
			before = before[:strings.LastIndex(before, "keys,")]
			after = ""
		case "dive":
			before += "dive,"
			rules = []string{"omitnil"}
		default:
			rules = splitRules(part)
		}
		for _, rule := range rules {
			if err := checkRule(parent, f, before+rule+after); err != nil {
				return err
			}
			if err := checkOtherField(parent, rule); err != nil {
				return err
			}
		}
	}
	return nil
}

// splitRules returns the alternatives in part. A rule with several conditions, such as required_if,
// stops at the first that decides it, so each condition is returned as a rule too.
func splitRules(part string) (rules []string) {
	for rule := range strings.SplitSeq(part, "|") {
		name, param, _ := strings.Cut(rule, "=")
		if name == "validateFn" {
			// No method has this name, so no application code runs. The validator still rejects
			// the rule if it was built with the tag validator_novalidatefn.
			rule = "validateFn=-"
		}
		rules = append(rules, rule)
		if (strings.HasSuffix(name, "_if") || strings.HasSuffix(name, "_unless")) && !strings.Contains(param, "'") {
			for condition := range slices.Chunk(strings.Fields(param), 2) {
				rules = append(rules, name+"="+strings.Join(condition, " "))
			}
		}
	}
	return rules
}

// checkOtherField rejects a comparison with a field that does not exist, which no value could satisfy.
func checkOtherField(parent reflect.Type, rule string) error {
	name, param, _ := strings.Cut(rule, "=")
	other, _, _ := strings.Cut(strings.ReplaceAll(param, "[", "."), ".")
	if slices.Contains([]string{"eqfield", "gtfield", "gtefield", "ltfield", "ltefield"}, name) {
		if _, ok := parent.FieldByName(other); !ok {
			return fmt.Errorf("no field is named %q", other)
		}
	}
	return nil
}

// checkRule evaluates rule on samples of the field f. They differ in what an any holds, and one must fit.
func checkRule(parent reflect.Type, f reflect.StructField, rule string) (err error) {
	for _, dynamic := range []any{"", 0.0, []any{""}} {
		for range 1 + strings.Count(rule, "dive,") {
			sample := reflect.New(parent)
			for _, field := range reflect.VisibleFields(parent) {
				if v, err := sample.Elem().FieldByIndexErr(field.Index); err == nil {
					fillSample(v, dynamic, maxSampleDepth)
				}
			}
			if err = evaluate(sample, f, rule); err == nil {
				return nil
			}
			dynamic = map[string]any{"": dynamic}
		}
	}
	return err
}

// maxSampleDepth ends the samples of recursive types.
const maxSampleDepth = 16

// fillSample makes v point to a value or hold one element, down to the first struct.
func fillSample(v reflect.Value, dynamic any, depth int) {
	if !v.CanSet() || depth == 0 {
		return
	}
	switch t := v.Type(); t.Kind() {
	case reflect.Pointer:
		v.Set(reflect.New(t.Elem()))
		fillSample(v.Elem(), dynamic, depth-1)
	case reflect.Slice:
		v.Set(reflect.MakeSlice(t, 1, 1))
		fillSample(v.Index(0), dynamic, depth-1)
	case reflect.Array:
		if v.Len() > 0 {
			fillSample(v.Index(0), dynamic, depth-1)
		}
	case reflect.Map:
		element := reflect.New(t.Elem()).Elem()
		fillSample(element, dynamic, depth-1)
		v.Set(reflect.MakeMap(t))
		v.SetMapIndex(reflect.Zero(t.Key()), element)
	case reflect.Interface:
		if t.NumMethod() == 0 {
			v.Set(reflect.ValueOf(dynamic))
		}
	}
}

// evaluate applies only rules, and only to the field f of the struct that sample points to. It returns
// the validator's panic as an error.
func evaluate(sample reflect.Value, f reflect.StructField, rules string) (err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("%v", r)
		}
	}()
	v := validator.New(validator.WithRequiredStructEnabled()) // it caches the rules of a type
	v.SetTagName("-")
	v.RegisterStructValidationMapRules(map[string]string{f.Name: rules}, sample.Interface())
	_ = v.Struct(sample.Interface()) // the sample need not be valid
	return nil
}
