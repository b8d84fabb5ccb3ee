package httpapi

import (
	"encoding/json"
	"fmt"
	"strings"
	"unicode/utf16"

	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// The default body of POST /run maps command names to results, so it has no room for anything else.
// A partial answer is therefore reported in a header, and in full in an envelope that callers opt into.

// headerLeftOut is the response header that marks a partial answer.
const headerLeftOut = "Mpreg-Left-Out"

// maxLeftOutBytes limits the value of headerLeftOut. Proxies reject a response whose headers exceed
// their buffer, which can be as small as 4 kB.
const maxLeftOutBytes = 2000

// leftOutHeader returns the value of headerLeftOut, a JSON object such as
//
//	{"count":2,"commands":{"ads":[],"hits":["shard=1"]}}
//
// If not everything fits, command names take priority over locs, and the object has "truncated":true.
func leftOutHeader(list []wire.LeftOut) string {
	const truncatedMember = `,"truncated":true`
	head := fmt.Sprintf(`{"count":%d,"commands":{`, len(list))
	room, truncated := maxLeftOutBytes-len(head)-len(truncatedMember)-len("}}"), false
	take := func(text string, punctuation int) (quoted string, ok bool) {
		if len(text)+punctuation < room { // avoids quoting the many locs that follow a full header
			quoted = quoteASCII(text)
		}
		if quoted == "" || len(quoted)+punctuation > room {
			truncated = true
			return "", false
		}
		room -= len(quoted) + punctuation
		return quoted, true
	}
	type member struct {
		key  string
		locs []string
	}
	var members []*member
	byName := make(map[string]*member)
	for _, out := range list {
		if byName[out.Name] != nil {
			continue
		}
		if key, ok := take(out.Name, len(":[],")); ok {
			byName[out.Name] = &member{key: key}
			members = append(members, byName[out.Name])
		}
	}
	for _, out := range list {
		if m := byName[out.Name]; m != nil && out.Loc != "" {
			if loc, ok := take(out.Loc, len(",")); ok {
				m.locs = append(m.locs, loc)
			}
		}
	}
	texts := make([]string, len(members))
	for i, m := range members {
		texts[i] = m.key + ":[" + strings.Join(m.locs, ",") + "]"
	}
	value := head + strings.Join(texts, ",") + "}"
	if truncated {
		value += truncatedMember
	}
	return value + "}"
}

// quoteASCII returns s as a JSON string of printable ASCII characters, which are valid in any header.
func quoteASCII(s string) string {
	quoted := []byte{'"'}
	for _, r := range s {
		switch {
		case r == '"' || r == '\\':
			quoted = append(quoted, '\\', byte(r))
		case ' ' <= r && r <= '~':
			quoted = append(quoted, byte(r))
		default:
			for _, unit := range utf16.AppendRune(nil, r) {
				quoted = fmt.Appendf(quoted, `\u%04x`, unit)
			}
		}
	}
	return string(append(quoted, '"'))
}

// jsonLeftOut is the HTTP representation of a [wire.LeftOut].
type jsonLeftOut struct {
	Name  string    `json:"name"`
	Loc   string    `json:"loc,omitempty"`
	Error jsonError `json:"error"`
}

// envelope turns body, the default body for r, into an object with the members results, left_out and
// shards. It fails if the added members exceed limit bytes.
func envelope(body []byte, r *wire.Response, limit int64) ([]byte, error) {
	if len(r.Intermediate) > 0 || r.Summary != nil { // the body already has a member "results"
		body = body[:len(body)-len("}")]
	} else {
		body = append([]byte(`{"results":`), body...)
	}
	start := len(body)
	add := func(prefix string, v any) error {
		data, err := json.Marshal(v)
		if err != nil {
			return rpcerr.New(rpcerr.Internal, rpcerr.ExecutedYes, "cannot encode the envelope as JSON: %w", err)
		}
		if body = append(append(body, prefix...), data...); int64(len(body)-start) > limit {
			return rpcerr.LimitError("message_bytes", limit, rpcerr.ExecutedYes,
				"left_out and shards exceed the limit of %d bytes", limit)
		}
		return nil
	}
	body = append(body, `,"left_out":[`...)
	separator := ""
	for _, out := range r.LeftOut {
		if err := add(separator, jsonLeftOut{out.Name, out.Loc, newJSONError(out.Error.Normalized())}); err != nil {
			return nil, err
		}
		separator = ","
	}
	shards := make(map[string][]string, len(r.Shards))
	for _, s := range r.Shards {
		shards[s.Name] = append([]string{}, s.Locs...) // never null
	}
	if err := add(`],"shards":`, shards); err != nil {
		return nil, err
	}
	return append(body, '}'), nil
}

// writeResponse writes the response to POST /run.
func (c *httpCall) writeResponse(r *wire.Response) {
	body, err := c.handler.render(r)
	if err == nil && c.envelope {
		body, err = envelope(body, r, c.handler.node.Config.MaxMessageBytes)
	}
	if err != nil {
		c.fail(c.undelivered(rpcerr.From(err).WithExecuted(rpcerr.ExecutedYes)))
		return
	}
	c.reportLeftOut(r)
	c.writeJSON(body)
}

// reportLeftOut sets headerLeftOut if r is a partial answer.
func (c *httpCall) reportLeftOut(r *wire.Response) {
	if len(r.LeftOut) > 0 {
		c.w.Header().Set(headerLeftOut, leftOutHeader(r.LeftOut))
	}
}
