package httpapi

import (
	"net/http"
	"net/url"

	"github.com/mpreg/mpreg/internal/rpcerr"
)

// headerPrefix marks the HTTP headers that become request headers.
const headerPrefix = "Mpreg-Header-"

// parseQuery parses the query of r. Unlike URL.Query it does not drop malformed parameters, without which
// a call could run with other data or other arguments.
func parseQuery(r *http.Request) (url.Values, *rpcerr.Error) {
	query, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return nil, invalidRequest("malformed query: %w; separate parameters with & and percent-encode their values", err)
	}
	return query, nil
}

func invalidRequest(format string, args ...any) *rpcerr.Error {
	return rpcerr.New(rpcerr.InvalidRequest, rpcerr.ExecutedNo, format, args...)
}
