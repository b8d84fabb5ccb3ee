package httpapi

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// Media types of arguments and results.
const (
	typeJSON   = "application/json"
	typeCBOR   = "application/cbor"
	typeBytes  = "application/octet-stream"
	typeEvents = "text/event-stream"
	typeNDJSON = "application/x-ndjson"
)

// acceptType is the response type that the caller prefers, or empty for any.
type acceptType string

// negotiate returns the first supported media type in the Accept headers.
func negotiate(headers []string) acceptType {
	for _, header := range headers {
		for mediaType := range strings.SplitSeq(header, ",") {
			mediaType, _, _ = strings.Cut(mediaType, ";")
			mediaType = strings.ToLower(strings.TrimSpace(mediaType))
			if slices.Contains([]string{typeJSON, typeCBOR, typeBytes, typeEvents, typeNDJSON}, mediaType) {
				return acceptType(mediaType)
			}
		}
	}
	return ""
}

func (a acceptType) streams() bool { return a == typeEvents || a == typeNDJSON }

// codec returns the codec for the result. Raw bytes need CBOR, which distinguishes them from text.
func (a acceptType) codec() codec.Codec {
	if a == typeCBOR || a == typeBytes {
		return codec.CBOR{}
	}
	return codec.JSON{}
}

// writeResult writes v in the accepted type, falling back to JSON.
func (c *httpCall) writeResult(v codec.Value) {
	if c.accept == typeCBOR { // a worker's result is in JSON
		if converted, err := v.In(codec.CBOR{}); err == nil {
			v = converted
		}
	}
	data := v.Bytes()
	_, isCBOR := v.Codec().(codec.CBOR)
	switch {
	case isCBOR && c.accept == typeCBOR:
		c.write(typeCBOR, data)
		return
	case isCBOR && c.accept == typeBytes && len(data) > 0 && data[0]>>5 == 2: // CBOR major type 2: byte string
		if v.Decode(&data) == nil {
			c.write(typeBytes, data)
			return
		}
	}
	v, err := v.In(codec.JSON{})
	if err != nil {
		c.fail(rpcerr.New(rpcerr.Internal, rpcerr.ExecutedYes, "cannot encode result as JSON: %w", err))
		return
	}
	c.writeJSON(v.Bytes())
}

// writeJSON writes text and a final newline.
func (c *httpCall) writeJSON(text []byte) { c.write(typeJSON, text, []byte{'\n'}) }

// writeChunkBytes is how much the caller must read within Config.WriteTimeout.
const writeChunkBytes = 64 << 10

// write writes a body that is given in parts, because joining them would copy a large result.
func (c *httpCall) write(mediaType string, parts ...[]byte) {
	size := 0
	for _, part := range parts {
		size += len(part)
	}
	c.w.Header().Set("Content-Type", mediaType)
	c.w.Header().Set("Content-Length", strconv.Itoa(size))
	for _, part := range parts {
		if c.send(part) != nil {
			return // the caller has disconnected
		}
	}
}

// send writes part of the response. As on a link, a caller that stops reading times out.
func (c *httpCall) send(data []byte) error {
	for chunk := range slices.Chunk(data, writeChunkBytes) {
		c.setWriteTimeout(c.handler.node.Config.WriteTimeout)
		if _, err := c.w.Write(chunk); err != nil {
			return err
		}
	}
	return nil
}

// setWriteTimeout limits the following writes to d from now, or removes the limit if d is not positive.
func (c *httpCall) setWriteTimeout(d time.Duration) {
	deadline := time.Time{}
	if d > 0 {
		deadline = time.Now().Add(d)
	}
	_ = http.NewResponseController(c.w).SetWriteDeadline(deadline) // an application's server may not support deadlines
}

// Item implements [rpc.Receiver]. It writes and flushes a stream item.
func (c *httpCall) Item(_ context.Context, v codec.Value) error {
	v, err := v.In(codec.JSON{})
	if err != nil {
		return err
	}
	if err := wire.CheckResultSize(c.handler.node.Config.MaxMessageBytes, wire.Result{Value: v}); err != nil {
		return err
	}
	if c.items == 0 {
		c.input.beginDuplex()
		c.w.Header().Set("Content-Type", string(c.accept))
		c.w.Header().Set("Cache-Control", "no-store")
	}
	c.items++
	return c.writeLine("", v.Bytes())
}

// Event implements [rpc.Receiver]. HTTP calls do not request events.
func (c *httpCall) Event(*wire.Event) {}

// writeLine writes a server-sent event or a line of NDJSON.
func (c *httpCall) writeLine(event string, data []byte) error {
	var line bytes.Buffer
	if c.accept == typeEvents {
		if event != "" {
			line.WriteString("event: " + event + "\n")
		}
		line.WriteString("data: ")
	}
	if err := json.Compact(&line, data); err != nil {
		return err
	}
	line.WriteString("\n")
	if c.accept == typeEvents {
		line.WriteString("\n")
	}
	if err := c.send(line.Bytes()); err != nil {
		return rpcerr.New(rpcerr.Canceled, rpcerr.ExecutedYes, "caller stopped reading the stream: %w", err)
	}
	defer c.setWriteTimeout(0) // HTTP/2 resets a stream at its deadline even if nothing is being written
	return http.NewResponseController(c.w).Flush()
}

// endStream completes a stream. Without an end event, a browser would reconnect.
func (c *httpCall) endStream() {
	if c.items == 0 {
		c.w.Header().Set("Content-Type", string(c.accept))
	}
	if c.accept == typeEvents {
		_ = c.writeLine("end", []byte("null")) // fails only if the caller has disconnected
	}
	c.setWriteTimeout(c.handler.node.Config.WriteTimeout) // the server still has to write the end of the body
}
