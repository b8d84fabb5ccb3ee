package httpapi

import (
	"bytes"
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// The media types in which arguments and results are carried.
const (
	typeJSON   = "application/json"
	typeCBOR   = "application/cbor"
	typeBytes  = "application/octet-stream"
	typeEvents = "text/event-stream"
	typeLines  = "application/x-ndjson"
)

// accepted is the type of the answer that a caller wants; empty if the caller does not mind.
type accepted string

// wantedTypes returns the first type of the Accept headers that the node can answer with.
func wantedTypes(headers []string) accepted {
	for _, header := range headers {
		for kind := range strings.SplitSeq(header, ",") {
			kind, _, _ = strings.Cut(kind, ";")
			kind = strings.ToLower(strings.TrimSpace(kind))
			if slices.Contains([]string{typeJSON, typeCBOR, typeBytes, typeEvents, typeLines}, kind) {
				return accepted(kind)
			}
		}
	}
	return ""
}

func (a accepted) streams() bool { return a == typeEvents || a == typeLines }

// codec returns the codec in which the result is wanted. That of bytes tells them from text.
func (a accepted) codec() codec.Codec {
	if a == typeCBOR || a == typeBytes {
		return codec.CBOR{}
	}
	return codec.JSON{}
}

// answer writes a result in the type that the caller accepts.
func (c *httpCall) answer(v codec.Value) {
	data := v.Bytes()
	_, isCBOR := v.Codec().(codec.CBOR)
	switch {
	case isCBOR && c.answers == typeCBOR:
		c.write(typeCBOR, data)
		return
	case isCBOR && c.answers == typeBytes && len(data) > 0 && data[0]>>5 == 2: // the major type of bytes
		if v.Decode(&data) == nil {
			c.write(typeBytes, data)
			return
		}
	}
	v, err := v.In(codec.JSON{})
	if err != nil {
		c.fail(rpcerr.New(rpcerr.Internal, rpcerr.ExecutedYes, "the result can't be sent as JSON: %w", err))
		return
	}
	c.write(typeJSON, append(slices.Clip(v.Bytes()), '\n'))
}

func (c *httpCall) write(kind string, body []byte) {
	c.w.Header().Set("Content-Type", kind)
	c.w.Header().Set("Content-Length", strconv.Itoa(len(body)))
	for piece := range slices.Chunk(body, answerPiece) {
		if c.send(piece) != nil {
			return // the caller has gone
		}
	}
}

// answerPiece is how much of an answer the caller has to take within Config.WriteTimeout.
const answerPiece = 64 << 10

// send writes a part of the answer. As on a link, a caller that takes nothing for some time is
// given up.
func (c *httpCall) send(data []byte) error {
	deadline := time.Time{}
	if d := c.server.node.Config.WriteTimeout; d > 0 {
		deadline = time.Now().Add(d)
	}
	_ = http.NewResponseController(c.w).SetWriteDeadline(deadline) // the server of an application may have none
	_, err := c.w.Write(data)
	return err
}

// Item implements [rpc.Receiver]: it writes an item of a stream as soon as it comes.
func (c *httpCall) Item(_ context.Context, v codec.Value) error {
	v, err := v.In(codec.JSON{})
	if err != nil {
		return err
	}
	if c.items == 0 {
		c.w.Header().Set("Content-Type", string(c.answers))
		c.w.Header().Set("Cache-Control", "no-store")
	}
	c.items++
	return c.writeLine("", v.Bytes())
}

// Event implements [rpc.Receiver]. The request asks for none.
func (c *httpCall) Event(*wire.Event) {}

// writeLine writes an event, or a line of JSON.
func (c *httpCall) writeLine(event string, data []byte) error {
	var line bytes.Buffer
	if c.answers == typeEvents {
		if event != "" {
			line.WriteString("event: " + event + "\n")
		}
		line.WriteString("data: ")
	}
	if err := json.Compact(&line, data); err != nil {
		return err
	}
	line.WriteString("\n")
	if c.answers == typeEvents {
		line.WriteString("\n")
	}
	if err := c.send(line.Bytes()); err != nil {
		return rpcerr.New(rpcerr.Canceled, rpcerr.ExecutedYes, "the caller takes no more items: %w", err)
	}
	return http.NewResponseController(c.w).Flush()
}

// endStream ends a stream. An event says so, because a browser would otherwise connect again.
func (c *httpCall) endStream() {
	if c.items == 0 {
		c.w.Header().Set("Content-Type", string(c.answers))
	}
	if c.answers == typeEvents {
		_ = c.writeLine("end", []byte("null")) // fails if the caller has gone
	}
}

// fail answers with an error. Once items have come the status is sent, so that the error is an
// event or the last line, and the connection is cut: the answer is not whole.
func (c *httpCall) fail(e *rpcerr.Error) {
	if c.items > 0 {
		_ = c.writeLine("error", errorBody(e.At("", "", c.server.node.Name())))
		panic(http.ErrAbortHandler)
	}
	c.refuse(statusOf(e), e)
}

// refuse answers with an error and a status, before anything else was written.
func (c *httpCall) refuse(status int, e *rpcerr.Error) {
	body := errorBody(e.At("", "", c.server.node.Name()))
	h := c.w.Header()
	h.Set("Content-Type", typeJSON)
	switch status {
	case http.StatusTooManyRequests, http.StatusServiceUnavailable:
		h.Set("Retry-After", "1")
	case http.StatusUnauthorized:
		h.Set("WWW-Authenticate", "Bearer")
	}
	c.w.WriteHeader(status)
	_, _ = c.w.Write(append(body, '\n'))
}

// webError is an [Error] in an answer by HTTP.
type webError struct {
	Code    int            `json:"code"`
	Name    string         `json:"name"`
	Message string         `json:"message"`
	Details map[string]any `json:"details"`
}

func errorBody(e *rpcerr.Error) []byte {
	body, err := json.Marshal(map[string]webError{"error": newWebError(e)})
	if err != nil {
		return []byte(`{"error":{}}`)
	}
	return body
}

func newWebError(e *rpcerr.Error) webError {
	details := map[string]any{"executed": e.Executed.String()}
	for key, value := range map[string]string{"command": e.Command, "function": e.Function, "node": e.Node} {
		if value != "" {
			details[key] = value
		}
	}
	maps.Copy(details, e.Details)
	return webError{int(e.Code), e.Code.String(), e.Message, details}
}

// tooLarge reports whether a limit was hit that the same call will always hit. Other limits depend
// on what else the node has to do.
func tooLarge(e *rpcerr.Error) bool {
	limit, _ := e.Details[wire.DetailLimit].(string)
	if rpcerr.IsLoadLimit(limit) {
		return false
	}
	_, unit, _ := strings.Cut(limit, "_")
	return slices.Contains([]string{"bytes", "characters", "entries"}, unit) || slices.Contains([]string{"depth", "entries", "references"}, limit)
}

// statusOf returns the HTTP status of an error.
func statusOf(e *rpcerr.Error) int {
	if e.Code == rpcerr.ResourceExhausted && tooLarge(e) {
		return http.StatusRequestEntityTooLarge
	}
	switch e.Code {
	case rpcerr.NotFound:
		return http.StatusNotFound
	case rpcerr.InvalidRequest, rpcerr.InvalidArgument:
		return http.StatusBadRequest
	case rpcerr.WrongCluster:
		return http.StatusMisdirectedRequest
	case rpcerr.DeadlineExceeded:
		return http.StatusGatewayTimeout
	case rpcerr.Unauthenticated:
		return http.StatusUnauthorized
	case rpcerr.PermissionDenied:
		return http.StatusForbidden
	case rpcerr.ResourceExhausted:
		return http.StatusTooManyRequests
	case rpcerr.Unavailable, rpcerr.Canceled:
		return http.StatusServiceUnavailable
	case rpcerr.Internal, rpcerr.Failed:
		return http.StatusInternalServerError
	}
	return http.StatusUnprocessableEntity // a code of the application: it has understood the call, and says no
}
