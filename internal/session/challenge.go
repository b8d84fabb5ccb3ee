package session

import "net/http"

// Challenge adds the WWW-Authenticate header to the response to r if status is 401. As in RFC 6750, the header
// names an error only if r had a token, so that a client can tell an invalid token from a missing one.
func Challenge(w http.ResponseWriter, r *http.Request, status int) {
	if status != http.StatusUnauthorized {
		return
	}
	challenge := `Bearer realm="mpreg"`
	if tokenOf(r) != "" {
		challenge += `, error="invalid_token"`
	}
	w.Header().Set("WWW-Authenticate", challenge)
}
