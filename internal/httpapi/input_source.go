package httpapi

import (
	"context"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/admission"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire/chunk"
)

// lingerTime is how long an unread body is still accepted after the response. Closing a connection that is
// receiving data resets it, and the caller may then lose the response.
const lingerTime = 250 * time.Millisecond

// bodySource is the [wire.Source] of a request body. A goroutine reads the body, one batch ahead, because a
// read cannot be interrupted without breaking the connection. It starts at the first Next, so a rejected
// call reads nothing and sends no "100 Continue".
type bodySource struct {
	w         http.ResponseWriter
	r         *http.Request
	lines     bool // the body is NDJSON rather than bytes
	gzipped   bool
	maxItem   int64         // bytes
	timeout   time.Duration // without progress while the function waits
	admission *admission.Controller
	quota     *admission.Quota
	gate      *headerGate // nil unless the response header must precede the first read

	start    sync.Once
	stop     sync.Once
	batches  chan []chunk.Item // items that arrived together
	progress chan struct{}     // signaled to restart the timeout
	closed   chan struct{}     // closed by stopReading
	ended    chan struct{}     // closed once err is set and the body is no longer being read
	err      error             // why there are no more items; io.EOF at the end

	invited  atomic.Bool // the caller has been told to send the body: a read has returned, or "100 Continue" was sent
	complete atomic.Bool // the whole body has been read
	busy     atomic.Bool // the function runs on another node, and is not waiting for an item

	// Used only by the goroutine that reads.
	content  io.Reader    // the decompressed body
	linePace *pace        // not nil while a long line is arriving
	batch    []chunk.Item // not yet emitted

	// Used only by the goroutine that calls Next.
	timer  *time.Timer
	unread []chunk.Item // the rest of the latest batch
	last   chunk.Item
}

// newBodySource returns the body as an input stream. The caller must close it.
func (c *httpCall) newBodySource(lines, gzipped bool) *bodySource {
	config := &c.handler.node.Config
	s := &bodySource{
		w: c.w, r: c.r, lines: lines, gzipped: gzipped,
		maxItem: config.MaxMessageBytes, timeout: config.HandshakeTimeout,
		admission: c.handler.admission, quota: c.origin.Quota,
		batches: make(chan []chunk.Item), progress: make(chan struct{}, 1),
		closed: make(chan struct{}), ended: make(chan struct{}),
	}
	s.complete.Store(c.r.Body == http.NoBody)
	// An application's server may support neither. Its read timeout then applies to the whole body.
	control := http.NewResponseController(c.w)
	_ = control.SetReadDeadline(time.Time{})
	_ = control.EnableFullDuplex()
	return s
}

// Next implements [wire.Source].
func (s *bodySource) Next(ctx context.Context) (codec.Value, error) {
	if len(s.unread) == 0 {
		if err := s.awaitBatch(ctx); err != nil {
			return codec.Value{}, err
		}
	}
	s.last = s.unread[0]
	s.unread[0] = chunk.Item{}
	s.unread = s.unread[1:]
	return s.last.Value, nil
}

// awaitBatch waits for more items.
func (s *bodySource) awaitBatch(ctx context.Context) error {
	s.start.Do(func() { go s.run() })
	if s.timer == nil {
		s.timer = time.NewTimer(s.timeout)
	}
	defer s.timer.Stop()
	for {
		if s.timeout > 0 && !s.busy.Load() {
			s.timer.Reset(s.timeout)
		} else {
			s.timer.Stop()
		}
		select {
		case s.unread = <-s.batches:
			return nil
		case <-s.ended:
			return s.err
		case <-ctx.Done():
			return ctx.Err()
		case <-s.progress:
		case <-s.timer.C:
			return bodyError(rpcerr.InvalidRequest, "incomplete request body: no data for %v", s.timeout)
		}
	}
}

// Recycle implements [chunk.Recycler].
func (s *bodySource) Recycle() { s.last.Free() }

// SetWaiting implements [rpc.WaitObserver].
func (s *bodySource) SetWaiting(waiting bool) {
	s.busy.Store(!waiting)
	s.restartTimeout()
}

func (s *bodySource) restartTimeout() { signal(s.progress) }

// bodyError returns an error for the function, which has started.
func bodyError(code rpcerr.Code, format string, args ...any) error {
	return rpcerr.New(code, rpcerr.ExecutedYes, format, args...)
}

var errResponded = bodyError(rpcerr.Canceled, "the call has ended")

// run reads the body until it ends or the source is closed.
func (s *bodySource) run() {
	defer close(s.ended)
	s.gate.wait(s.closed)
	s.content = readerFunc(s.receive)
	if s.gzipped {
		defer s.charge(gzipReaderBytes)()
		s.content = newGzipReader(s.content)
	}
	if s.lines {
		s.err = s.readLines()
	} else {
		s.err = s.readChunks()
	}
}

// Read reads the decompressed body. Only a complete body ends with io.EOF.
func (s *bodySource) Read(p []byte) (int, error) {
	select {
	case <-s.closed:
		return 0, errResponded
	default:
	}
	n, err := s.content.Read(p)
	if err != nil && err != io.EOF { //nolint:errorlint // a wrapped EOF is a failure
		err = readError(err, s.gzipped, rpcerr.ExecutedYes)
	}
	return n, err
}

// receive reads the body as it was sent, and records the progress.
func (s *bodySource) receive(p []byte) (int, error) {
	n, err := s.r.Body.Read(p)
	s.invited.Store(true)
	s.restartTimeout()
	if err == io.EOF { //nolint:errorlint // a wrapped EOF is a failure
		s.complete.Store(true)
	} else if err == nil && s.linePace != nil {
		err = s.linePace.add(n)
	}
	return n, err
}

type readerFunc func(p []byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

// emit waits until Next takes the batch, unless that is empty.
func (s *bodySource) emit() error {
	if len(s.batch) == 0 {
		return nil
	}
	select {
	case s.batches <- s.batch:
		s.batch = nil
		return nil
	case <-s.closed:
		return errResponded
	}
}

// beginResponse must be called once the call has ended, before the rest of the response is written. s may be nil.
func (s *bodySource) beginResponse() {
	if s == nil {
		return
	}
	if s.gate == nil && readBlocksHeader(s.r) {
		s.stopReading()
	}
	s.closeConnectionIfUnread()
}

// blocksResponse reports whether a read that beginResponse could not interrupt still blocks the response header
// after lingerTime. s may be nil.
func (s *bodySource) blocksResponse() bool {
	if s == nil || s.gate != nil || !readBlocksHeader(s.r) {
		return false
	}
	select {
	case <-s.ended:
		return false
	case <-time.After(lingerTime):
		return true
	}
}

// beginDuplex must be called before the header of a streamed response is written. The function may
// still be running, and may not have read yet. s may be nil.
func (s *bodySource) beginDuplex() {
	if s == nil {
		return
	}
	if expectsContinue(s.r) && !s.invited.Swap(true) {
		s.w.WriteHeader(http.StatusContinue) // after the response header it would be too late
	}
	s.closeConnectionIfUnread()
}

// closeConnectionIfUnread keeps the server from taking the rest of an abandoned body for the next request.
func (s *bodySource) closeConnectionIfUnread() {
	if s.r.ProtoMajor == 1 && !s.complete.Load() {
		s.w.Header().Set("Connection", "close")
	}
}

// close ends the reading after the response has been written. s may be nil.
func (s *bodySource) close() {
	if s == nil {
		return
	}
	if s.r.ProtoMajor == 1 && !s.complete.Load() {
		_ = http.NewResponseController(s.w).Flush() // fails only if the caller has disconnected
	}
	s.stopReading()
	if s.invited.Load() && !s.complete.Load() { // a caller that was not invited sends nothing, so its socket need not stay open
		delayClose(s.w, s.r)
	}
}

// stopReading ends the goroutine that reads the body, and waits for it. Each call gives the caller
// another lingerTime to finish sending.
func (s *bodySource) stopReading() {
	s.stop.Do(func() { close(s.closed) })
	s.start.Do(func() {
		s.err = errResponded
		close(s.ended)
	})
	if !s.complete.Load() {
		deadline := time.Now()
		if s.r.ProtoMajor == 1 {
			deadline = deadline.Add(lingerTime)
		}
		if http.NewResponseController(s.w).SetReadDeadline(deadline) != nil {
			return // the server ends a pending read once the handler has returned
		}
	}
	<-s.ended
}
