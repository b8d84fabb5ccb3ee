package httpapi

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"time"
)

// A sender of data that the node has to collect must deliver paceBytes within paceTimeouts times the
// timeout for a single read. Otherwise an occasional byte would hold the collected memory indefinitely.
const (
	paceBytes    = 64 << 10
	paceTimeouts = 6
)

// A pace tracks whether a sender keeps the minimum rate.
type pace struct {
	period time.Duration
	due    time.Time // for the missing bytes
	bytes  int       // received in this period
}

func startPace(timeout time.Duration) pace {
	period := paceTimeouts * timeout
	return pace{period: period, due: time.Now().Add(period)}
}

// add records that n bytes have arrived. It fails if the sender is too slow.
func (p *pace) add(n int) error {
	if p.bytes += n; p.bytes >= paceBytes {
		p.bytes, p.due = 0, time.Now().Add(p.period)
	} else if time.Now().After(p.due) {
		return fmt.Errorf("less than %d bytes arrived in %v", paceBytes, p.period)
	}
	return nil
}

// A progressReader reads a request body for as long as it makes progress. Its deadlines replace the
// server's, which limits the total time.
type progressReader struct {
	body    io.Reader
	control http.ResponseController
	timeout time.Duration
	pace    pace
	scratch []byte // see readWithTimer
	err     error  // ends the body
}

func (c *httpCall) newProgressReader() *progressReader {
	timeout := c.handler.node.Config.HandshakeTimeout
	r := &progressReader{body: c.r.Body, control: *http.NewResponseController(c.w), timeout: timeout, pace: startPace(timeout)}
	if c.r.Body == http.NoBody {
		r.err = io.EOF
	}
	return r
}

func (r *progressReader) Read(p []byte) (n int, err error) {
	if r.err != nil {
		return 0, r.err
	}
	if r.control.SetReadDeadline(time.Now().Add(r.timeout)) != nil {
		n, err = r.readWithTimer(p)
	} else if n, err = r.body.Read(p); errors.Is(err, os.ErrDeadlineExceeded) {
		err = r.stalled()
	}
	switch err {
	case nil:
		err = r.pace.add(n)
	case io.EOF: //nolint:errorlint // a wrapped EOF is a failure
		_ = r.control.SetReadDeadline(time.Time{}) // the server would take its expiry for a disconnect
	}
	r.err = err
	return n, err
}

// readWithTimer times a read out behind middleware that hides the connection's deadlines. The server ends
// an abandoned read once the handler has returned, so that read must not use the caller's buffer.
func (r *progressReader) readWithTimer(p []byte) (int, error) {
	if r.scratch == nil {
		r.scratch = make([]byte, 16<<10)
	}
	var n int
	done := make(chan error, 1)
	go func() {
		var err error
		n, err = r.body.Read(r.scratch[:min(len(p), len(r.scratch))])
		done <- err
	}()
	select {
	case err := <-done:
		return copy(p, r.scratch[:n]), err
	case <-time.After(r.timeout):
		return 0, r.stalled()
	}
}

// Close does nothing: the server closes the body.
func (r *progressReader) Close() error { return nil }

func (r *progressReader) stalled() error { return fmt.Errorf("no data for %v", r.timeout) }

// complete reports whether the whole body has been read.
func (r *progressReader) complete() bool { return r.err == io.EOF } //nolint:errorlint // as in Read
