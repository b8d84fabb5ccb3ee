package contract

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// A comparison checks that a receiver accepts every value that a sender may produce. Callers send
// arguments and receive results.
type comparison struct {
	saved    bool // see Contract.saved
	argument bool // the value is an argument, not a result
	anyFloat bool // see signature.anyFloat, of the sender

	enclosing   []*schema // the sender's schemas around the current one
	differences []Difference
}

func (c *comparison) reportf(path, format string, args ...any) {
	c.differences = append(c.differences, Difference{path, fmt.Sprintf(format, args...)})
}

// mismatch reports that the receiver does not accept what is sent.
func (c *comparison) mismatch(path string, sent, taken any) {
	if c.argument {
		c.reportf(path, "callers may send %s, but the function takes %s", sent, taken)
	} else {
		c.reportf(path, "the function may return %s, but callers expect %s", sent, taken)
	}
}

// compare checks the value at path. nullOK is set where the receiver accepts null for any type.
func (c *comparison) compare(path string, sent, taken *schema, nullOK bool) {
	if taken.opaque() {
		return
	}
	if sent.opaque() {
		// A custom marshaler may well produce the right value, unless it is a change to what was saved.
		if (c.saved || sent != nil && sent.isInterface) && !c.recurs(sent, taken) {
			c.mismatch(path, "any value", taken)
		}
		return
	}
	if slices.ContainsFunc(sent.Type, func(kind string) bool { return kind != "null" && !c.fits(kind, sent, taken) }) {
		c.mismatch(path, sent, taken)
		return
	}
	if sent.is("null") && !taken.is("null") && !nullOK {
		c.mismatch(path, "null", taken)
	}
	if known := taken.enumNames(); c.argument && len(known) > 0 { // a new value in a result is an addition
		for _, name := range sent.enumNames() {
			if !slices.Contains(known, name) {
				c.reportf(path, "callers may send the value %s, but the function does not have it", name)
			}
		}
	}
	c.enclosing = append(c.enclosing, sent)
	if sent.is("array") {
		c.compare(path+"[]", sent.Items, taken.Items, false)
	}
	if sent.is("object") {
		c.compareObjects(path, sent, taken)
	}
	c.enclosing = c.enclosing[:len(c.enclosing)-1]
}

// recurs reports whether the opaque schema sent can stand for an enclosing type that taken accepts.
// Nodes cut a recursive type where it repeats, and for compatible types that may be at different depths.
func (c *comparison) recurs(sent, taken *schema) bool {
	if sent != nil && sent.isInterface {
		return false
	}
	for i, outer := range c.enclosing {
		trial := comparison{saved: c.saved, argument: c.argument, anyFloat: c.anyFloat, enclosing: slices.Clone(c.enclosing[:i])}
		if trial.compare("", outer, taken, true); len(trial.differences) == 0 {
			return true
		}
	}
	return false
}

// fits reports whether taken accepts those values of sent that have the JSON type kind, apart from
// their elements and fields.
func (c *comparison) fits(kind string, sent, taken *schema) bool {
	if !taken.accepts(kind) {
		return false
	}
	switch kind {
	case "integer":
		return (taken.Minimum == nil || sent.Minimum != nil && *sent.Minimum >= *taken.Minimum) &&
			(taken.Maximum == nil || sent.Maximum != nil && *sent.Maximum <= *taken.Maximum)
	case "number":
		return c.anyFloat || narrows(sent.Format, taken.Format)
	case "string": // bytes would arrive in a string as base64, or not at all
		return sent.Encoding == taken.Encoding && narrows(sent.Format, taken.Format) && narrows(sent.Pattern, taken.Pattern)
	case "array":
		return taken.MaxItems == nil || sent.MaxItems != nil && *sent.MaxItems == *taken.MaxItems
	case "object":
		if !taken.isMap() {
			return !sent.isMap() || !c.saved // a Go program may use a map to fill a struct
		}
		// The pattern of signed keys includes that of unsigned ones.
		return narrows(sent.keyPattern(), taken.keyPattern()) || sent.keyPattern() == strings.Replace(taken.keyPattern(), "-?", "", 1)
	}
	return true
}

// narrows reports whether a sender's constraint satisfies a receiver's, which may be empty.
func narrows(sent, taken string) bool { return taken == "" || sent == taken }

func (c *comparison) compareObjects(path string, sent, taken *schema) {
	switch {
	case sent.isMap() && taken.isMap():
		c.compare(path+"[]", sent.Additional, taken.Additional, false)
	case sent.isMap():
		for _, key := range taken.keys() {
			c.compare(path+"."+key, sent.Additional, taken.Properties[key], true)
		}
	case taken.isMap():
		for _, key := range sent.keys() {
			c.compare(path+"."+key, sent.Properties[key], taken.Additional, false)
		}
	default:
		c.compareFields(path, sent, taken)
	}
}

// compareFields compares two structs.
func (c *comparison) compareFields(path string, sent, taken *schema) {
	callers, function := taken, sent
	if c.argument {
		callers, function = sent, taken
	}
	before := len(c.differences)
	shared := make(map[string]string) // the callers' keys, by the function's
	for _, key := range callers.keys() {
		own, ok := c.match(key, function)
		switch {
		case ok && c.argument:
			c.compare(path+"."+key, sent.Properties[key], taken.Properties[own], true) // null counts as omitted
		case ok:
			c.compare(path+"."+key, sent.Properties[own], taken.Properties[key], !c.saved)
		case !c.saved && !callers.requires(key):
		case c.argument:
			c.reportf(path+"."+key, "callers send this field, but the function does not have it")
		default:
			c.reportf(path+"."+key, "callers expect this field, but the function does not return it")
		}
		if ok {
			shared[own] = key
		}
	}
	c.compareRequired(path, callers, function, shared)
	if len(shared) == 0 && len(sent.Properties) > 0 && len(taken.Properties) > 0 && len(c.differences) == before {
		c.reportf(path, "no field in common: callers have %s, but the function has %s",
			strings.Join(callers.keys(), ", "), strings.Join(function.keys(), ", "))
	}
}

// compareRequired reports fields that the receiver needs and the sender may omit. A Go type omits
// only zero values, which changes nothing for the receiver.
func (c *comparison) compareRequired(path string, callers, function *schema, shared map[string]string) {
	for _, own := range function.keys() {
		key, ok := shared[own]
		switch {
		case c.argument && function.requires(own) && !ok:
			c.reportf(path+"."+own, "the function requires this field, but callers do not send it")
		case !ok || !c.saved:
		case c.argument && function.requires(own) && !callers.requires(key):
			c.reportf(path+"."+key, "the function requires this field, but callers may omit it")
		case !c.argument && callers.requires(key) && !function.requires(own):
			c.reportf(path+"."+key, "callers expect this field, but the function may omit it")
		}
	}
}

// match returns the field of s that corresponds to key. Go's decoders ignore case, but keyword
// arguments and programs in other languages do not.
func (c *comparison) match(key string, s *schema) (string, bool) {
	if _, ok := s.Properties[key]; ok || c.saved {
		return key, ok
	}
	for _, other := range s.keys() {
		if strings.EqualFold(key, other) {
			return other, true
		}
	}
	return "", false
}

func (s *schema) keys() []string { return slices.Sorted(maps.Keys(s.Properties)) }

func (s *schema) requires(key string) bool { return slices.Contains(s.Required, key) }
