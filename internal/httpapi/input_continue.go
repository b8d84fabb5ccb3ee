package httpapi

import (
	"io"
	"net/http"
	"runtime"
	"strings"
	"sync/atomic"
)

// expectsContinue reports whether the caller waits for "100 Continue" before it sends the body, as
// curl -T does. The server has already rejected every other expectation.
func expectsContinue(r *http.Request) bool {
	return r.ProtoAtLeast(1, 1) && r.Header.Get("Expect") != ""
}

// readBlocksHeader reports whether a pending read of r's body keeps the response header from being
// sent. Since Go 1.27, the HTTP/1 server needs the body's lock to send the header of a request that
// expects "100 Continue", and a read holds that lock until data arrives. A caller that waits for the
// response before it sends more would wait forever.
//
// So the two must not overlap. A streamed response sends its header before the first read; see
// [headerGate]. Any other response stops the reading first; see [bodySource.beginResponse].
func readBlocksHeader(r *http.Request) bool {
	return r.ProtoMajor == 1 && expectsContinue(r) && !isGo126()
}

func isGo126() bool { return strings.HasPrefix(runtime.Version(), "go1.26") }

// delayClose makes the HTTP/1 server close only its own direction at first, so that a caller that is still sending can read
// the response before the connection is reset. The server does that for any body with much left to read, but in Go 1.26 not
// if the request expects "100 Continue". There, it has to be told that the body has exceeded a limit.
func delayClose(w http.ResponseWriter, r *http.Request) {
	if r.ProtoMajor != 1 || !expectsContinue(r) || !isGo126() {
		return
	}
	for { // only the server's own writer takes note of a limit
		wrapper, ok := w.(interface{ Unwrap() http.ResponseWriter })
		if !ok {
			break
		}
		w = wrapper.Unwrap()
	}
	_, _ = http.MaxBytesReader(w, io.NopCloser(strings.NewReader(" ")), 0).Read(make([]byte, 1))
}

// A headerGate delays the first read of a body until the header of the streamed response has been
// sent. The header is not sent any sooner, so that a call that is rejected still gets its own status.
type headerGate struct {
	flush   chan<- struct{} // wakes the goroutine that writes the response
	waiting atomic.Bool     // set by the reader when it needs the header to be sent
	open    chan struct{}   // closed once the header has been sent
}

func newHeaderGate(flush chan<- struct{}) *headerGate {
	return &headerGate{flush: flush, open: make(chan struct{})}
}

// wait asks for the header, and returns once it has been sent or canceled is closed. The reader of
// the body calls wait once. A nil gate is open.
func (g *headerGate) wait(canceled <-chan struct{}) {
	if g == nil {
		return
	}
	g.waiting.Store(true)
	signal(g.flush)
	select {
	case <-g.open:
	case <-canceled:
	}
}

// openIfAwaited calls sendHeader and opens the gate, if the reader is waiting for that.
func (g *headerGate) openIfAwaited(sendHeader func() error) error {
	if g == nil || !g.waiting.Swap(false) {
		return nil
	}
	defer close(g.open)
	return sendHeader()
}
