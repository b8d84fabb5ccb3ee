package httpapi

import (
	"net/url"
	"strings"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/logging"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// queryKeywordPrefix starts the name of a query parameter that is a keyword argument. A body cannot have both
// positional and keyword arguments, and an input stream has neither.
const queryKeywordPrefix = queryArgument + "."

func hasQueryKeyword(query url.Values) bool {
	for name := range query {
		if strings.HasPrefix(name, queryKeywordPrefix) {
			return true
		}
	}
	return false
}

// addKeyword adds the keyword argument in the query parameter name to a single call.
func (c *httpCall) addKeyword(request *wire.Request, name string, values []string) *rpcerr.Error {
	if c.r.URL.Path == pathRun {
		return invalidRequest("query parameter %q applies only to /call: a call graph has its arguments in the body", logging.Truncate(name))
	}
	command := &request.Commands[0]
	keyword := strings.TrimPrefix(name, queryKeywordPrefix)
	if _, inBody := command.Kwargs[keyword]; inBody || len(values) > 1 {
		return invalidRequest("keyword argument %q is repeated: it takes one value", logging.Truncate(keyword))
	}
	v, err := queryValue(values[0], false) // only the provider knows which parameter has the name
	if err != nil {
		return invalidRequest("invalid query parameter %q: %w", logging.Truncate(name), err)
	}
	if command.Kwargs == nil {
		command.Kwargs = make(map[string]codec.Value)
	}
	command.Kwargs[keyword] = v
	return nil
}
