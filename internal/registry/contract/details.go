package contract

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
)

// details are what a node says about a Go type beyond JSON Schema; see package gofunc. Their absence means something only if
// both descriptions are [Description.Detailed].
type details struct {
	form    string
	rules   string
	cborKey string
	changes bool
}

// compareDetails reports the changes that leave the JSON Schema of a value compatible.
func (c *comparison) compareDetails(path string, sent, taken *schema) {
	if !c.detailed || sent == nil || taken == nil {
		return
	}
	// A receiver of any value needs no form, but it would get bytes as their base64.
	if takesAny := taken.opaque() && taken.form == ""; takesAny && sent.isBytes() || !takesAny && sent.form != taken.form {
		c.mismatch(path, sent.withForm(), taken.withForm())
	} else if sent.is("integer") && !holdsIntegers(sent, taken) {
		c.mismatch(path, "a larger integer", taken.integerLimit())
	}
	if keys := taken.PropertyNames; keys != nil && keys.form != "" && sent.isMap() {
		if own := cmp.Or(sent.PropertyNames, new(schema)).form; own != keys.form {
			c.mismatch(path, "keys of type "+cmp.Or(own, "string"), keys.form)
		}
	}
	if !c.argument {
		return
	}
	c.compareRules(path, sent, taken)
	c.compareRules(path+" (keys)", sent.PropertyNames, taken.PropertyNames)
	if sent.changes && !taken.changes {
		c.reportf(path, "callers with generated code expect the changes to this argument, but the function does not return them")
	}
}

func (s *schema) withForm() string {
	if s.form == "" {
		return s.String()
	}
	return s.String() + " (" + s.form + ")"
}

// holdsIntegers reports whether taken keeps those integers of sent that its schema cannot exclude.
func holdsIntegers(sent, taken *schema) bool {
	switch {
	case taken.is("number"):
		return sent.Maximum != nil && (taken.Format != formatFloat32 || *sent.Maximum <= 1<<24)
	case taken.is("integer") && taken.form == "":
		return sent.Minimum == nil || sent.Maximum != nil || taken.Minimum != nil // all but a uint64 in an int64
	}
	return true
}

func (s *schema) integerLimit() string {
	if s.is("number") {
		return s.String() + ", which cannot hold it"
	}
	return "an int64"
}

// compareCBORKeys reports a field that has the same key only in JSON.
func (c *comparison) compareCBORKeys(path, key string, callers, function *schema) {
	if c.detailed && callers.cborKey != function.cborKey {
		c.reportf(path, "callers that use CBOR know this field as %q, but the function as %q", cmp.Or(callers.cborKey, key), cmp.Or(function.cborKey, key))
	}
}

// synonyms replaces the rules that have a second name.
var synonyms = strings.NewReplacer(",gte=", ",min=", ",lte=", ",max=")

func (s *schema) ruleList() []string {
	if s == nil || s.rules == "" {
		return nil
	}
	return strings.Split(synonyms.Replace("," + s.rules)[1:], ",")
}

func skipsZero(rule string) bool { return strings.HasPrefix(rule, "omit") }

// compareRules reports the validation rules that may reject a value that was valid.
func (c *comparison) compareRules(path string, sent, taken *schema) {
	before, after := sent.ruleList(), taken.ruleList()
	checksZero := len(before) > 0 && skipsZero(before[0]) && len(after) > 0 && !skipsZero(after[0])
	if checksZero || before != nil && after != nil && sent.is("null") != taken.is("null") { // behind a pointer, a zero is not empty
		before = nil
	}
	for _, rule := range after {
		if !skipsZero(rule) && !slices.ContainsFunc(before, func(old string) bool { return implies(old, rule) }) {
			c.reportf(path, "callers may send a value that fails the function's rule %q", rule)
		}
	}
}

// bounds has the sign of the direction in which each of these rules gets looser.
var bounds = map[string]float64{"min": -1, "gt": -1, "max": 1, "lt": 1}

// implies reports whether a value that passes the rule old is known to pass rule.
func implies(old, rule string) bool {
	name, param, _ := strings.Cut(rule, "=")
	oldParam, isSame := strings.CutPrefix(old, name+"=")
	if name == "oneof" && isSame {
		return !slices.ContainsFunc(strings.Fields(oldParam), func(value string) bool { return !slices.Contains(strings.Fields(param), value) })
	}
	limit, err := strconv.ParseFloat(param, 64)
	oldLimit, oldErr := strconv.ParseFloat(oldParam, 64)
	return old == rule || isSame && err == nil && oldErr == nil && (limit-oldLimit)*bounds[name] > 0
}

// maxZeroDepth limits the search of mayRejectZero, because a schema may contain itself.
const maxZeroDepth = 4

// mayRejectZero reports whether validation may fail for a field that callers do not send.
func (s *schema) mayRejectZero(depth int) bool {
	for _, rule := range s.ruleList() {
		name, _, _ := strings.Cut(rule, "=")
		if skipsZero(rule) {
			return false
		}
		allowsZero := bounds[name] != 0 && implies(name+"=0", rule) && rule != "gt=0" && rule != "lt=0"
		if !allowsZero || s.is("null") && !s.is("array") && !s.is("object") { // a nil pointer fails every rule
			return true
		}
	}
	fields := s.described()
	return depth < maxZeroDepth && !s.is("null") &&
		slices.ContainsFunc(fields.keys(), func(key string) bool { return fields.Properties[key].mayRejectZero(depth + 1) })
}
