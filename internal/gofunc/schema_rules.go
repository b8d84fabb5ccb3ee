package gofunc

import (
	"math"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/go-playground/validator/v10"
	"github.com/google/jsonschema-go/jsonschema"
)

// A ruleSet is the part of a validate tag that applies to one value: a field, an element or a key. Its schema
// must allow all that the validator does, so a rule that cannot be expressed is left out.
type ruleSet struct {
	rules    []string // each may have alternatives, separated by "|"
	keys     []string // the tag for the keys of a map
	elements []string // the tag for the elements of a list or map
	dives    bool     // the validator visits the elements
	stops    bool     // it does not visit the fields of a struct
}

// parseRules reads the parts of a tag, as split at its commas.
func parseRules(parts []string) ruleSet {
	for i, part := range parts {
		switch part {
		case "-", "structonly", "nostructlevel":
			return ruleSet{rules: parts[:i], stops: true}
		case "dive":
			set := ruleSet{rules: parts[:i], elements: parts[i+1:], dives: true}
			if len(set.elements) > 0 && set.elements[0] == "keys" {
				end := slices.Index(set.elements, "endkeys")
				if end < 0 {
					return ruleSet{rules: parts[:i]}
				}
				set.keys = set.elements[1:end]
				set.elements = set.elements[end+1:]
				set.dives = len(set.elements) > 0 // otherwise it visits only some types
			}
			return set
		}
	}
	return ruleSet{rules: parts}
}

// fieldRules returns the parts of the validate tag of a field of the struct t, which may be promoted. ok is
// false if the validator may skip the field.
func fieldRules(t reflect.Type, index []int) (parts []string, ok bool) {
	for i := 1; i < len(index); i++ {
		embedded := t.FieldByIndex(index[:i])
		tag := embedded.Tag.Get("validate")
		hasOwnRules := tag != "" && tag != "required"
		if hasOwnRules || isValuer(embedded.Type) {
			return nil, false
		}
	}
	return strings.Split(t.FieldByIndex(index).Tag.Get("validate"), ","), true
}

// isValuer reports whether the validator checks another value in place of one of type t.
func isValuer(t reflect.Type) bool {
	valuer := reflect.TypeFor[validator.Valuer]()
	return t.Implements(valuer) || reflect.PointerTo(t).Implements(valuer)
}

// skipsZero reports whether a rule ends the validation of the zero value of t. Behind a pointer, only omitzero does.
func skipsZero(rule string, t reflect.Type) bool {
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Map:
		return rule == "omitzero"
	}
	return rule == "omitzero" || rule == "omitempty"
}

// maySkipZero reports whether the validator ignores the zero value of t, and so its fields or elements.
func (r *ruleSet) maySkipZero(t reflect.Type) bool {
	return slices.ContainsFunc(r.rules, func(rule string) bool { return skipsZero(rule, t) })
}

// apply adds the rules to s, the schema of t.
func (r *ruleSet) apply(s *jsonschema.Schema, t reflect.Type) {
	value := t
	for value.Kind() == reflect.Pointer {
		value = value.Elem()
	}
	var all limits
	allowsZero := false
	for _, part := range r.rules {
		allowsZero = allowsZero || skipsZero(part, t)
		alternatives := parseAlternatives(part, value)
		if len(alternatives) > 0 && allowsZero {
			alternatives = withZero(alternatives, value)
		}
		switch len(alternatives) {
		case 0:
		case 1:
			all.intersect(alternatives[0])
		default:
			either := new(jsonschema.Schema)
			for _, l := range alternatives {
				either.AnyOf = append(either.AnyOf, l.schema(value, s))
			}
			s.AllOf = append(s.AllOf, either)
		}
	}
	mergeLimits(s, all.schema(value, s))
}

// mergeLimits adds the keywords of rules to s. Package contract takes minimum, maximum and maxItems for those of the
// Go type, and would report a change of contract. So a rule's limits go into allOf, which it ignores.
func mergeLimits(s, rules *jsonschema.Schema) {
	s.Enum = rules.Enum
	s.MinLength = rules.MinLength
	s.MaxLength = rules.MaxLength
	s.MinProperties = rules.MinProperties
	s.MaxProperties = rules.MaxProperties
	if s.MinItems == nil {
		s.MinItems = rules.MinItems
	}
	if rules.Minimum != nil || rules.Maximum != nil || rules.MaxItems != nil {
		s.AllOf = append(s.AllOf, &jsonschema.Schema{Minimum: rules.Minimum, Maximum: rules.Maximum, MaxItems: rules.MaxItems})
	}
}

// limits restrict a value. The zero value allows any.
type limits struct {
	min, max *float64 // the limits of a number, or else of a length
	values   []any    // nil if any is allowed
}

// intersect restricts l to what other allows.
func (l *limits) intersect(other limits) {
	if other.min != nil && (l.min == nil || *other.min > *l.min) {
		l.min = other.min
	}
	if other.max != nil && (l.max == nil || *other.max < *l.max) {
		l.max = other.max
	}
	if l.values == nil {
		l.values = other.values
	} else if other.values != nil {
		l.values = slices.DeleteFunc(l.values, func(v any) bool { return !slices.Contains(other.values, v) })
	}
}

// schema returns the keywords for l. of is the schema of the type t.
func (l *limits) schema(t reflect.Type, of *jsonschema.Schema) *jsonschema.Schema {
	s := new(jsonschema.Schema)
	if len(l.values) > 0 {
		s.Enum = l.values
		if slices.Contains(of.Types, "null") { // the other keywords apply only to their own types
			s.Enum = append(slices.Clip(s.Enum), nil)
		}
	}
	switch kind := t.Kind(); {
	case of.ContentEncoding != "": // four characters for three bytes; line breaks may add any number
		if l.min != nil {
			s.MinLength = lengthLimit(new(math.Ceil(*l.min * 4 / 3)))
		}
	case kind == reflect.String:
		s.MinLength = lengthLimit(l.min)
		s.MaxLength = lengthLimit(l.max)
	case kind == reflect.Slice:
		s.MinItems = lengthLimit(l.min)
		s.MaxItems = lengthLimit(l.max)
	case kind == reflect.Map:
		s.MinProperties = lengthLimit(l.min)
		s.MaxProperties = lengthLimit(l.max)
	default:
		s.Minimum = l.min
		s.Maximum = l.max
	}
	return s
}

// lengthLimit converts a limit of a length, which may be nil. It drops one that not every reader of a schema accepts.
func lengthLimit(limit *float64) *int {
	if limit == nil || *limit < 0 || *limit > math.MaxInt32 {
		return nil
	}
	return new(int(*limit))
}

// withZero adds the zero value of t to alternatives, unless one allows it.
func withZero(alternatives []limits, t reflect.Type) []limits {
	var zero any = int64(0)
	if t.Kind() == reflect.String {
		zero = ""
	}
	for i, l := range alternatives {
		if l.values != nil {
			if !slices.Contains(l.values, zero) {
				alternatives[i].values = append(alternatives[i].values, zero)
			}
			return alternatives
		}
		if (l.min == nil || *l.min <= 0) && (l.max == nil || *l.max >= 0) {
			return alternatives
		}
	}
	return append(alternatives, limits{min: new(0.0), max: new(0.0)})
}

// parseAlternatives returns the limits of each alternative in part. It returns nil if one cannot be expressed.
func parseAlternatives(part string, t reflect.Type) (list []limits) {
	for rule := range strings.SplitSeq(part, "|") {
		l, ok := parseRule(rule, t)
		if !ok {
			return nil
		}
		list = append(list, l)
	}
	return list
}

// paramEscapes are the validator's escapes for the separators of a tag.
var paramEscapes = strings.NewReplacer("0x2C", ",", "0x7C", "|")

func parseRule(rule string, t reflect.Type) (l limits, ok bool) {
	name, param, _ := strings.Cut(rule, "=")
	param = paramEscapes.Replace(param)
	switch name {
	case "oneof":
		l.values = parseValues(param, t)
		return l, l.values != nil
	case "min", "gte":
		l.min = parseBound(param, t, math.Inf(-1))
		return l, l.min != nil
	case "max", "lte":
		l.max = parseBound(param, t, math.Inf(1))
		return l, l.max != nil
	case "len":
		l.min = parseBound(param, t, math.Inf(-1))
		l.max = parseBound(param, t, math.Inf(1))
		return l, l.min != nil && l.max != nil
	}
	return l, false
}

// maxExactInteger is the limit of the integers that every reader of a schema tells apart.
const maxExactInteger = 1<<53 - 1

// oneofValue matches a value of the rule oneof, as the validator splits them.
var oneofValue = regexp.MustCompile(`'[^']*'|\S+`)

// parseValues returns the values of the rule oneof, or nil if they cannot be listed.
func parseValues(param string, t reflect.Type) (values []any) {
	if t == durationType { // each has any number of spellings
		return nil
	}
	for _, text := range oneofValue.FindAllString(param, -1) {
		text = strings.ReplaceAll(text, "'", "")
		var value any = text
		if t.Kind() != reflect.String {
			n, err := strconv.ParseInt(text, 10, 64)
			if err != nil || n > maxExactInteger || n < -maxExactInteger {
				return nil
			}
			value = n
		}
		if !slices.Contains(values, value) {
			values = append(values, value)
		}
	}
	return values
}

var durationType = reflect.TypeFor[time.Duration]()

// parseBound returns a limit for the values or lengths of t, or nil if it cannot be expressed. outward is the
// infinity on the side that the limit excludes.
func parseBound(param string, t reflect.Type, outward float64) *float64 {
	if t.Kind() == reflect.Float32 || t.Kind() == reflect.Float64 {
		return parseFloatBound(param, t, outward)
	}
	n, err := strconv.ParseInt(param, 0, 64)
	if d, notDuration := time.ParseDuration(param); t == durationType && notDuration == nil {
		n = int64(d)
		err = nil
	}
	switch {
	case err != nil:
		return nil
	case n > maxExactInteger || n < -maxExactInteger:
		return new(math.Nextafter(float64(n), outward))
	}
	return new(float64(n))
}

func parseFloatBound(param string, t reflect.Type, outward float64) *float64 {
	bound, err := strconv.ParseFloat(param, t.Bits())
	if t.Kind() == reflect.Float32 && bound != 0 {
		// The node rounds a number before it compares, so it accepts those up to halfway to the next float32.
		bound = (bound + float64(math.Nextafter32(float32(bound), float32(outward)))) / 2
	}
	if err != nil || math.IsInf(bound, 0) || math.IsNaN(bound) {
		return nil
	}
	return &bound
}
