package access

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/golang-jwt/jwt/v5"
)

// maxNamedClaimBytes limits a claim that is in an identity only because the file names it, since the identity travels with
// every forwarded call. It is enough for 800 groups that are named by UUIDs.
const maxNamedClaimBytes = 32 << 10

var errClaimTooLarge = errors.New("a claim that the access file names is too large")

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

// namedClaims is the set of the paths of the claims that some entry of a file names.
type namedClaims map[string]bool

func namedClaimsOf(callers []*caller) namedClaims {
	named := make(namedClaims)
	for _, c := range callers {
		for _, rule := range c.rules {
			named[rule.path] = true
		}
	}
	return named
}

// identityClaims returns [mpreg.Identity.Claims] for a verified token with the claims c: its top-level strings, and the
// named claims under their paths. A claim that is too large is an error: with only a part of it, or without it, a function
// that rejects the members of a group would admit them.
func (n namedClaims) identityClaims(token string, c claims) (map[string]string, error) {
	texts := c.texts()
	var exact claims
	for path := range n {
		if _, present := texts[path]; present || c.lookup(path) == nil {
			continue
		}
		if exact == nil {
			exact = exactClaims(token)
		}
		texts[path] = claimText(exact.lookup(path))
		if size := len(texts[path]); size > maxNamedClaimBytes {
			return nil, fmt.Errorf("%w: %q of the subject %.128q has %d bytes, and the limit is %d; have the issuer send only the values that you use",
				errClaimTooLarge, path, texts["sub"], size, maxNamedClaimBytes)
		}
	}
	return texts, nil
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
