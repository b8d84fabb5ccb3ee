package httpapi

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"time"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// Item implements [rpc.Receiver]. It writes and flushes a stream item.
func (c *httpCall) Item(_ context.Context, v codec.Value) error {
	v, err := v.In(codec.JSON{})
	if err != nil {
		return err
	}
	if err := wire.CheckResultSize(c.handler.node.Config.MaxMessageBytes, wire.Result{Value: v}); err != nil {
		return err
	}
	c.heartbeat.pause()
	defer c.heartbeat.resume()
	c.beginStream()
	return c.writeLine("", v.Bytes())
}

// Event implements [rpc.Receiver]. HTTP calls do not request events.
func (c *httpCall) Event(*wire.Event) {}

// startHeartbeat keeps proxies from closing an idle event stream. The first heartbeat sends the status, so
// a call that fails sooner still gets its own. NDJSON has no heartbeat, because it has no syntax that every
// parser ignores.
func (c *httpCall) startHeartbeat() {
	if c.accept == typeEvents && canFlush(c.w) {
		c.heartbeat = newHeartbeat(c.handler.node.Config.PingInterval, func() {
			c.beginStream()
			_ = c.sendNow([]byte(": keep-alive\n\n")) // after a failed write, the server cancels the request
		})
	}
}

// beginStream writes the header of a streamed response, unless it has been written.
func (c *httpCall) beginStream() {
	if c.streaming {
		return
	}
	c.streaming = true
	if node := c.handler.node; !canFlush(c.w) {
		node.WarnThrottled(node.Log, "", "HTTP streams are buffered: a middleware's ResponseWriter has neither Flush nor Unwrap")
	}
	c.limitUnsent()
	c.input.beginDuplex()
	h := c.w.Header()
	h.Set("Content-Type", string(c.accept))
	h.Set("Cache-Control", "no-store")
	h.Set("X-Accel-Buffering", "no") // nginx buffers responses by default
	c.w.WriteHeader(http.StatusOK)
}

// endStream completes a stream. Without an end event, a browser would reconnect.
func (c *httpCall) endStream() {
	c.beginStream()
	if c.accept == typeEvents {
		_ = c.writeLine("end", []byte("null")) // fails only if the caller has disconnected
	}
	c.setWriteTimeout(c.handler.node.Config.WriteTimeout) // the server still has to write the end of the body
}

// failStream writes an error as the last event or line, and aborts the connection to mark the response as
// incomplete. If the response cannot be flushed it ends normally, since aborting would discard the error.
func (c *httpCall) failStream(body []byte) {
	_ = c.writeLine("error", body) // fails only if the caller has disconnected
	if canFlush(c.w) {
		// Middleware may recover the panic. The expired deadline then keeps the server from ending the body.
		_ = http.NewResponseController(c.w).SetWriteDeadline(time.Unix(1, 0))
		panic(http.ErrAbortHandler)
	}
}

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
	if err := c.sendNow(line.Bytes()); err != nil {
		return rpcerr.New(rpcerr.Canceled, rpcerr.ExecutedYes, "caller stopped reading the stream: %w", err)
	}
	return nil
}

// sendNow is like send, and flushes the data if that is possible.
func (c *httpCall) sendNow(data []byte) error {
	if err := c.send(data); err != nil {
		return err
	}
	defer c.setWriteTimeout(0) // HTTP/2 resets a stream at its deadline even if nothing is being written
	if !canFlush(c.w) {
		return nil
	}
	return http.NewResponseController(c.w).Flush()
}

// canFlush reports whether w can be flushed. Trying it would send the header.
func canFlush(w http.ResponseWriter) bool {
	for {
		switch v := w.(type) {
		case http.Flusher, interface{ FlushError() error }:
			return true
		case interface{ Unwrap() http.ResponseWriter }:
			w = v.Unwrap()
		default:
			return false
		}
	}
}
