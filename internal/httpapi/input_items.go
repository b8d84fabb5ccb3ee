package httpapi

import (
	"bufio"
	"bytes"
	"cmp"
	"io"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/bulk"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire/chunk"
)

// lineBufferBytes is the read buffer for NDJSON. It is small because such streams are often slow and many.
const lineBufferBytes = 8 << 10

// maxBatchLines limits the lines that are passed to the function together, because short ones take more memory as
// items than as text.
const maxBatchLines = 64

// charge charges size bytes to the node and the caller until release is called.
func (s *bodySource) charge(size int64) (release func()) {
	s.admission.AddBytes(s.quota, size)
	return func() { s.admission.AddBytes(s.quota, -size) }
}

// readChunks emits the body as byte strings, and returns why it stopped.
func (s *bodySource) readChunks() error {
	size := chunk.SizeWithin(s.maxItem)
	if s.r.ContentLength > 0 && !s.gzipped {
		size = min(size, s.r.ContentLength)
	}
	defer s.charge(2 * size)() // the buffer and the next item
	buf := make([]byte, size)
	for {
		n, err := s.Read(buf)
		if n > 0 {
			s.batch = append(s.batch, chunk.Copy(buf[:n]))
			if err := s.emit(); err != nil {
				return err
			}
		}
		if err != nil {
			return err
		}
	}
}

// readLines emits each line of the body that is not blank, and returns why it stopped.
func (s *bodySource) readLines() error {
	defer s.charge(4 * lineBufferBytes)() // the buffer and two batches, unless a line is longer
	r := bufio.NewReaderSize(s, lineBufferBytes)
	for number := 1; ; number++ {
		err := s.readLine(r, number)
		if err == nil && len(s.batch) < maxBatchLines && hasLine(r) {
			continue
		}
		if err := cmp.Or(s.emit(), err); err != nil {
			return err
		}
	}
}

// hasLine reports whether r can return a line without reading.
func hasLine(r *bufio.Reader) bool {
	buffered, _ := r.Peek(r.Buffered()) // cannot fail
	return bytes.IndexByte(buffered, '\n') >= 0
}

// readLine adds the next line to the batch. It returns io.EOF after the last, which needs no newline.
func (s *bodySource) readLine(r *bufio.Reader, number int) error {
	var long []byte // the start of a line that exceeds the buffer
	defer func() {
		s.admission.AddBytes(s.quota, -int64(cap(long)))
		s.linePace = nil
	}()
	line, err := r.ReadSlice('\n')
	for err == bufio.ErrBufferFull || len(long) > 0 { //nolint:errorlint // ReadSlice returns it unwrapped
		before := cap(long)
		long = bulk.Append(long, line)
		s.admission.AddBytes(s.quota, int64(cap(long)-before))
		if line = long; err != bufio.ErrBufferFull || int64(len(long)) > s.maxItem+1 { //nolint:errorlint // as above
			break
		}
		if e := s.admission.CheckMemory(s.quota); e != nil {
			return rpcerr.From(e).WithExecuted(rpcerr.ExecutedYes)
		}
		if s.linePace == nil && len(long) > paceBytes {
			s.linePace = new(startPace(s.timeout))
		}
		line, err = r.ReadSlice('\n')
	}
	if int64(len(bytes.TrimSuffix(bytes.TrimSuffix(line, []byte("\n")), []byte("\r")))) > s.maxItem {
		return rpcerr.LimitError("message_bytes", s.maxItem, rpcerr.ExecutedYes,
			"line %d of the request body exceeds the limit of %d bytes", number, s.maxItem)
	}
	// A line that an error cut short may still be valid JSON.
	if line = bytes.Trim(trimBOM(line), " \t\r\n"); len(line) == 0 || err != nil && err != io.EOF {
		return err
	}
	var item codec.Value
	if err := (codec.JSON{}).Decode(line, &item); err != nil {
		return bodyError(rpcerr.InvalidArgument, "line %d of the request body is not a JSON value: %v", number, err)
	}
	s.batch = append(s.batch, chunk.Item{Value: item})
	if len(long) > 0 { // emit it while it is charged
		return cmp.Or(s.emit(), err)
	}
	return err
}
