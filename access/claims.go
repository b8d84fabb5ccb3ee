package access

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// maxExactInteger is the largest integer that no other one rounds to in a JSON number.
const maxExactInteger = 1<<53 - 1

// claims are the claims of a verified JWT.
type claims map[string]any

// lookup returns the claim with this name, which may be a dotted path. Names can contain dots too,
// as in kubernetes.io, so at each level the longest name that exists wins.
func (c claims) lookup(path string) any {
	if value, ok := c[path]; ok {
		return value
	}
	for dot := strings.LastIndexByte(path, '.'); dot >= 0; dot = strings.LastIndexByte(path[:dot], '.') {
		if value, ok := c[path[:dot]]; ok {
			nested, _ := value.(map[string]any)
			return claims(nested).lookup(path[dot+1:])
		}
	}
	return nil
}

// hasAudience reports whether c has an aud claim, even an empty or malformed one.
func (c claims) hasAudience() bool {
	_, ok := c["aud"]
	return ok
}

// clampTimes limits exp and nbf to what a [time.Time] can hold. Otherwise a time in the far future would
// overflow into the past.
func (c claims) clampTimes() {
	for _, name := range [...]string{"exp", "nbf"} {
		if seconds, ok := c[name].(float64); ok {
			c[name] = max(-maxExactInteger, min(seconds, maxExactInteger))
		}
	}
}

// A claimRule requires one value of a claim.
type claimRule struct {
	path string
	want any // a pattern, a bool, or an integer as a float64
}

// claimRules are the conditions in the claims table of a caller.
type claimRules []claimRule

// parseClaimRules flattens a claims table.
func parseClaimRules(table map[string]any) (rules claimRules, err error) {
	err = rules.addTable("", table)
	return rules, err
}

func (r *claimRules) addTable(prefix string, table map[string]any) error {
	for _, name := range slices.Sorted(maps.Keys(table)) {
		path := prefix + name
		if nested, _ := table[name].(map[string]any); len(nested) > 0 {
			if err := r.addTable(path+".", nested); err != nil {
				return err
			}
		} else if err := r.add(path, table[name]); err != nil {
			return fmt.Errorf("claim %q %w", path, err)
		}
	}
	return nil
}

// add adds a rule for value, or for each element if it is a list. An empty list or table is an error,
// because it would add no rule and so admit every token.
func (r *claimRules) add(path string, value any) error {
	list, _ := value.([]any)
	if len(list) == 0 {
		list = []any{value}
	}
	for _, want := range list {
		switch v := want.(type) {
		case string, bool:
		case int64:
			if v < -maxExactInteger || v > maxExactInteger {
				return errors.New("is too large to compare exactly with a JSON number")
			}
			want = float64(v)
		default:
			return errors.New("must be a string, a boolean, an integer, or a non-empty list or table of those")
		}
		*r = append(*r, claimRule{path, want})
	}
	return nil
}

// restrictive reports whether a rule requires more than that a claim exists.
func (r claimRules) restrictive() bool {
	return slices.ContainsFunc(r, func(rule claimRule) bool {
		pattern, ok := rule.want.(string)
		return !ok || strings.Trim(pattern, "*") != ""
	})
}

// match reports whether c satisfies every rule. Without rules, no token matches.
func (r claimRules) match(c claims) bool {
	for _, rule := range r {
		if !rule.match(c) {
			return false
		}
	}
	return len(r) > 0
}

// match reports whether the claim, one of its elements or one of its scopes has the wanted value. Only
// a pattern with a space is compared with several scopes at once, or a * could join parts of two.
func (r claimRule) match(c claims) bool {
	value := c.lookup(r.path)
	if list, ok := value.([]any); ok {
		return slices.ContainsFunc(list, r.accepts)
	}
	scopes, _ := value.(string)
	pattern, _ := r.want.(string)
	if r.path != "scope" && r.path != "scp" || scopes == "" || strings.Contains(pattern, " ") {
		return r.accepts(value)
	}
	for scope := range strings.SplitSeq(scopes, " ") { // RFC 6749 allows no other separator
		if scope != "" && r.accepts(scope) {
			return true
		}
	}
	return false
}

// accepts compares without converting between types, or admin = "*" would match a claim that is false.
func (r claimRule) accepts(value any) bool {
	if pattern, ok := r.want.(string); ok {
		text, ok := value.(string)
		return ok && matches(pattern, text)
	}
	return value == r.want
}
