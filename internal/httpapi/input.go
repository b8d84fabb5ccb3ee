package httpapi

import (
	"bytes"
	"encoding/json"
	"net/http"
	"net/url"
	"slices"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/outgoing"
	"github.com/mpreg/mpreg/internal/route"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// queryArgument is the query parameter for the other arguments of a call whose body is an input stream.
const queryArgument = "arg"

// typeForm is the content type that curl sends by default. It says nothing about the body.
const typeForm = "application/x-www-form-urlencoded"

// inputOffers summarizes the offers that could serve a call.
type inputOffers struct {
	param   route.InputParam // of the first offer that takes an input stream
	streams bool             // there is such an offer
	others  bool             // some offer takes no input stream
	shapes  []route.Shape    // of the offers that take one, without duplicates
}

// wantsString reports whether all offers take a string for the ith argument besides the input stream.
func (o *inputOffers) wantsString(i int) bool {
	if i >= o.param.Position {
		i++
	}
	return o.streams && !slices.ContainsFunc(o.shapes, func(s route.Shape) bool { return !s.WantsString(i) })
}

// findOffers returns the summary for a call of function with the given query.
func (h *Handler) findOffers(function string, query url.Values) (offers inputOffers) {
	node := lastValue(query, "node")
	if node == h.node.Name() {
		node = h.node.ID
	} else if node != "" {
		if m := h.cluster.Find(node); m != nil {
			node = m.ID
		}
	}
	for shape := range h.cluster.Routes.Shapes(function, query["at"], node) {
		switch param, ok := shape.Input(); {
		case !ok:
			offers.others = true
		case !offers.streams:
			offers.param, offers.streams, offers.shapes = param, true, []route.Shape{shape}
		case !slices.Contains(offers.shapes, shape):
			offers.shapes = append(offers.shapes, shape)
		}
	}
	return offers
}

func lastValue(query url.Values, key string) string {
	if values := query[key]; len(values) > 0 {
		return values[len(values)-1]
	}
	return ""
}

// bodyIsStream reports whether the body is an input stream rather than the call's arguments. A plain POST
// could mean either, so the function's signature decides.
func (c *httpCall) bodyIsStream(function, mediaType string) bool {
	query, _ := parseQuery(c.r) // a malformed query is rejected later, in the way that suits the body
	explicit := c.r.Method == http.MethodPut || query.Has(queryArgument)
	typed := mediaType == typeBytes || mediaType == typeNDJSON
	if !explicit && !typed && mediaType != "" && mediaType != typeForm {
		return false
	}
	if c.sees(function) { // otherwise the treatment of its body would reveal that it exists
		c.offered = c.handler.findOffers(function, query)
	}
	switch offers := c.offered; {
	case explicit:
		return true
	case offers.others:
		return false
	case offers.streams:
		return typed || offers.param.Reader && (offers.param.Only || hasQueryKeyword(query))
	default:
		// The call is about to fail, so spare the caller the upload. With an entry authorizer, that would
		// reveal which functions exist.
		return typed && !query.Has("wait") && !query.Has("node") && !c.handler.node.Options.ChecksEntry()
	}
}

// sees reports whether the caller may know of a function.
func (c *httpCall) sees(function string) bool {
	filter := c.handler.node.Options.AccessFile
	if filter == nil {
		return true
	}
	visible := filter.MayList(c.origin.AccessCaller())
	return visible == nil || visible(function)
}

// inputCall returns a request that passes the body to function as an input stream.
func (c *httpCall) inputCall(function, mediaType string) (*wire.Request, *rpcerr.Error) {
	param := c.offered.param
	if !c.offered.streams { // assume a final parameter for bytes
		param = route.InputParam{Position: wire.MaxEntries, Bytes: true}
	}
	lines := !param.Reader && (mediaType == typeNDJSON || mediaType != typeBytes && !param.Bytes)
	gzipped, e := isGzip(c.r.Header)
	c.input = c.newBodySource(lines, gzipped) // also after an error, to deal with the unread body
	if e != nil {
		return nil, e
	}
	query, e := parseQuery(c.r)
	if e != nil {
		return nil, e
	}
	args, e := c.queryArguments(query)
	if e != nil {
		return nil, e
	}
	args = slices.Insert(args, min(param.Position, len(args)), wire.NewInput(c.input).Value())
	return &wire.Request{
		Commands: []wire.Command{{Name: function, Function: function, Args: args}},
		Stream:   c.accept.streams(), Size: len(c.r.URL.RawQuery),
	}, nil
}

// queryArguments returns the positional arguments in the query.
func (c *httpCall) queryArguments(query url.Values) ([]codec.Value, *rpcerr.Error) {
	args := make([]codec.Value, len(query[queryArgument]))
	for i, text := range query[queryArgument] {
		var err error
		if args[i], err = queryValue(text, c.offered.wantsString(i)); err != nil {
			return nil, invalidRequest("invalid query parameter arg number %d: %w", i+1, err)
		}
	}
	return args, nil
}

// queryValue returns text as JSON, or else as a string. For a string parameter, no other JSON than a string
// counts, so that a name such as 2024 needs no quotes.
func queryValue(text string, wantsString bool) (v codec.Value, err error) {
	if data := []byte(text); json.Valid(data) && (data[0] == '"' || !wantsString) {
		err = codec.JSON{}.Decode(data, &v)
		return v, err
	}
	v, err = outgoing.Encode(codec.JSON{}, text)
	return v, err
}

// failInputCall is [httpCall.fail] for a call whose body is an input stream.
func (c *httpCall) failInputCall(e *rpcerr.Error) {
	switch {
	case e.Code != rpcerr.InvalidArgument || e.Executed != rpcerr.ExecutedNo:
		c.fail(e)
	case c.r.Method == http.MethodPut && c.offered.others && !c.offered.streams && !c.streaming:
		c.w.Header().Set("Allow", "POST, OPTIONS")
		http.Error(c.w, "method not allowed; use POST: PUT is for functions that take an input stream", http.StatusMethodNotAllowed)
	default:
		c.fail(withHint(e, "the body is the input stream, and each query parameter arg is one of the other arguments"))
	}
}

// withStreamHint extends the error for a malformed body if that looks like NDJSON.
func withStreamHint(e *rpcerr.Error, body []byte) *rpcerr.Error {
	if line, _, more := bytes.Cut(bytes.TrimSpace(body), []byte{'\n'}); e.Code != rpcerr.InvalidRequest || !more || !json.Valid(line) {
		return e
	}
	return withHint(e, "to send the lines as an input stream, use PUT")
}
