package session

import "net/http"

// Challenge adds the header that a response to r needs if its status is 401. As in RFC 6750, it names an
// error only if r had a token, so that a client can tell whether to renew one or to obtain one.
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
