package access

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/golang-jwt/jwt/v5"
)

// maxNamedClaimBytes limits a claim that is in an identity only because the file names it. The identity travels with every
// forwarded call, and counts toward the limit on its size, while a user can be in hundreds of groups.
const maxNamedClaimBytes = 2 << 10

// texts returns the top-level claims that are strings. Every identity has those.
func (c claims) texts() map[string]string {
	texts := make(map[string]string)
	for name, value := range c {
		if text, ok := value.(string); ok {
			texts[name] = text
		}
	}
	return texts
}

// namedClaims holds the rules of all entries of a file, by the path of their claim.
type namedClaims map[string]claimRules

func namedClaimsOf(callers []*caller) namedClaims {
	named := make(namedClaims)
	for _, c := range callers {
		for _, rule := range c.rules {
			named[rule.path] = append(named[rule.path], rule)
		}
	}
	return named
}

// identityClaims returns [mpreg.Identity.Claims] for a verified token with the claims c: its top-level strings, and the
// named claims under their paths.
func (n namedClaims) identityClaims(token string, c claims) map[string]string {
	texts := c.texts()
	var exact claims
	for path, rules := range n {
		if _, present := texts[path]; present || c.lookup(path) == nil {
			continue
		}
		if exact == nil {
			exact = exactClaims(token)
		}
		value := exact.lookup(path)
		text := claimText(value)
		if list, ok := value.([]any); ok && len(text) > maxNamedClaimBytes {
			text = claimText(rules.acceptedElements(list))
		}
		if len(text) <= maxNamedClaimBytes {
			texts[path] = text
		}
	}
	return texts
}

// exactClaims parses a verified token again, and keeps its numbers as text. A float64 would round a large ID to another.
func exactClaims(token string) claims {
	found := jwt.MapClaims{}
	_, _, _ = jwt.NewParser(jwt.WithJSONNumber()).ParseUnverified(token, found) // the token has been parsed before
	return claims(found)
}

// claimText returns a string unchanged, and any other claim as JSON.
func claimText(value any) string {
	if text, ok := value.(string); ok {
		return text
	}
	var text strings.Builder
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(value) // the value was decoded from JSON
	return strings.TrimSuffix(text.String(), "\n")
}

// acceptedElements returns the elements of a list from exactClaims that some rule accepts.
func (r claimRules) acceptedElements(list []any) []any {
	return slices.DeleteFunc(slices.Clone(list), func(element any) bool {
		if number, ok := element.(json.Number); ok {
			element, _ = number.Float64() // verification has decoded the number as a float64 too
		}
		return !slices.ContainsFunc(r, func(rule claimRule) bool { return rule.accepts(element) })
	})
}
