package httpapi

import (
	"bytes"
	"fmt"
	"net"
	"net/http"
)

// A hijackedResponse writes an HTTP/1.1 response directly to a connection, and ends it by closing that.
//
// It is the last resort for a stalled upload whose read blocks the response; see [readBlocksHeader]. Behind middleware
// without Unwrap, no deadline can interrupt that read, but Hijack does.
type hijackedResponse struct {
	net.Conn
	header      http.Header
	wroteHeader bool
}

// hijackResponse takes the connection of w, to which nothing has been written. The caller must close the result.
func hijackResponse(w http.ResponseWriter) (*hijackedResponse, error) {
	conn, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return nil, err
	}
	header := w.Header().Clone()
	header.Del("Content-Encoding") // the body no longer passes through the middleware that set it
	return &hijackedResponse{Conn: conn, header: header}, nil
}

// Header implements [http.ResponseWriter].
func (h *hijackedResponse) Header() http.Header { return h.header }

// WriteHeader implements [http.ResponseWriter].
func (h *hijackedResponse) WriteHeader(status int) {
	if h.wroteHeader {
		return
	}
	h.wroteHeader = true
	var head bytes.Buffer
	fmt.Fprintf(&head, "HTTP/1.1 %d %s\r\n", status, http.StatusText(status))
	_ = h.header.Write(&head) // a buffer cannot fail
	head.WriteString("\r\n")
	_, _ = head.WriteTo(h.Conn) // after a failure, writing the body fails too
}

// Write implements [http.ResponseWriter].
func (h *hijackedResponse) Write(p []byte) (int, error) {
	h.WriteHeader(http.StatusOK)
	return h.Conn.Write(p)
}
