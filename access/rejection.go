package access

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/mpreg/mpreg/internal/logging"
)

const (
	maxLoggedBytes     = 128 // of each value from a token
	maxLoggedAudiences = 3
)

// explain adds to a rejection what the token claims and what was expected, because the operator does not have
// the token. The claims may be forged, so they stay out of the root cause, by which the node throttles its log.
func (r *tokenReader) explain(rejection error, token string) error {
	found, ok := unverifiedClaims(token)
	if !ok {
		return rejection
	}
	facts := []string{
		compareClaim("iss", quoteClaim(found["iss"]), r.settings.Issuer),
		compareClaim("aud", quoteAudience(found["aud"]), r.settings.Audience),
	}
	if nbf, _ := found.GetNotBefore(); nbf != nil && time.Until(nbf.Time) > clockSkew {
		facts = append(facts, "nbf is "+nbf.UTC().Format(time.RFC3339))
	}
	return fmt.Errorf("%w (%s)", rejection, strings.Join(facts, "; "))
}

func compareClaim(name, quoted, want string) string {
	if quoted == strconv.Quote(want) {
		return name + " is " + quoted
	}
	return fmt.Sprintf("%s is %s, want %q", name, quoted, want)
}

// unverifiedClaims returns the claims of token, for the log only. It reports whether token has the form of a JWT.
func unverifiedClaims(token string) (jwt.MapClaims, bool) {
	found := jwt.MapClaims{}
	_, _, _ = jwt.NewParser().ParseUnverified(token, found) // an unknown algorithm fails only after the claims are read
	claims(found).clampTimes()
	return found, len(found) > 0
}

func quoteClaim(value any) string {
	switch v := value.(type) {
	case nil:
		return "missing"
	case string:
		if len(v) > maxLoggedBytes {
			return fmt.Sprintf("%q…", logging.TruncateTo(v, maxLoggedBytes))
		}
		return fmt.Sprintf("%q", v)
	}
	return "not a string"
}

func quoteAudience(value any) string {
	list, ok := value.([]any)
	if !ok {
		return quoteClaim(value)
	}
	var quoted []string
	for _, audience := range list[:min(len(list), maxLoggedAudiences)] {
		quoted = append(quoted, quoteClaim(audience))
	}
	if len(list) > maxLoggedAudiences {
		quoted = append(quoted, "…")
	}
	return "[" + strings.Join(quoted, ", ") + "]"
}
