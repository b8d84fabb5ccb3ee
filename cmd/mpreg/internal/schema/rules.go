package schema

import (
	"encoding/json"
	"strings"
)

// limits are the keywords with which a schema restricts a number or a length.
type limits struct {
	Minimum       json.Number `json:"minimum"`
	Maximum       json.Number `json:"maximum"`
	MinLength     json.Number `json:"minLength"`
	MaxLength     json.Number `json:"maxLength"`
	MinItems      json.Number `json:"minItems"`
	MaxItems      json.Number `json:"maxItems"`
	MinProperties json.Number `json:"minProperties"`
	MaxProperties json.Number `json:"maxProperties"`
}

// Rules describes the limits that validation puts on a value, each after a comma. The range of an integer type
// and the length of an array are not among them.
func (s *Schema) Rules() string {
	stated := s.limits
	stated.Minimum = ""
	stated.Maximum = ""
	if stated.MaxItems != "" {
		stated.MinItems = ""
		stated.MaxItems = ""
	}
	var either []string
	for _, rule := range s.AllOf {
		switch {
		case rule == nil:
		case rule.AnyOf != nil:
			either = append(either, rule.alternatives())
		default:
			stated.Minimum = rule.Minimum
			stated.Maximum = rule.Maximum
			stated.MaxItems = rule.MaxItems
		}
	}
	var text strings.Builder
	for _, part := range append([]string{stated.text()}, either...) {
		if part != "" {
			text.WriteString(", " + part)
		}
	}
	return text.String()
}

// alternatives describes the rules of which one must hold. It returns "" if one of them is no rule.
func (s *Schema) alternatives() string {
	var list []string
	for _, rule := range s.AnyOf {
		switch {
		case rule == nil:
			return ""
		case rule.Enum != nil:
			list = append(list, rule.String())
		case rule.text() != "":
			list = append(list, rule.text())
		default:
			return ""
		}
	}
	return strings.Join(list, " or ")
}

// text describes the range of a number or of a length. A value has only one of them.
func (l *limits) text() string {
	ranges := []struct {
		low, high json.Number
		prefix    string
	}{
		{l.Minimum, l.Maximum, ""}, {l.MinLength, l.MaxLength, "length "},
		{l.MinItems, l.MaxItems, "length "}, {l.MinProperties, l.MaxProperties, "length "},
	}
	for _, r := range ranges {
		switch low, high := string(r.low), string(r.high); {
		case low == "" && high == "":
		case low == high:
			return r.prefix + low
		case low == "":
			return r.prefix + "at most " + high
		case high == "":
			return r.prefix + "at least " + low
		default:
			return r.prefix + low + " to " + high
		}
	}
	return ""
}
