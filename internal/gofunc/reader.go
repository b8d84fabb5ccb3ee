package gofunc

import (
	"errors"
	"io"
	"slices"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/wire"
	"github.com/mpreg/mpreg/internal/wire/chunk"
)

// inputReader is an inputStream of byte strings as an io.Reader.
type inputReader inputStream

// Read implements [io.Reader].
func (r *inputReader) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	if err := r.fill(); err != nil {
		return 0, err
	}
	n := copy(p, r.unread)
	r.unread = r.unread[n:]
	return n, nil
}

// WriteTo implements [io.WriterTo], which saves io.Copy a copy of the data.
func (r *inputReader) WriteTo(w io.Writer) (written int64, err error) {
	for {
		err := r.fill()
		if err == io.EOF { //nolint:errorlint // next returns it unwrapped
			return written, nil
		}
		if err != nil {
			return written, err
		}
		n, err := w.Write(slices.Clip(r.unread))
		written += int64(n)
		r.unread = r.unread[n:]
		if err != nil {
			return written, err
		}
		if len(r.unread) > 0 {
			return written, io.ErrShortWrite
		}
	}
}

// fill waits until there are unread bytes.
func (r *inputReader) fill() (err error) {
	for len(r.unread) == 0 && err == nil {
		chunk.Recycle(r.source) // the function has only copies, because an io.Writer must not retain its argument
		err = (*inputStream)(r).next(func(v codec.Value) error {
			var ok bool
			if r.unread, ok = ByteString(v); ok {
				return nil
			}
			if r.input != nil && wire.IsCBORText(v) {
				return errText
			}
			return v.DecodeArgument(&r.unread)
		})
	}
	return err
}

var errText = errors.New("item is text")

// ByteString returns the content of a CBOR byte string of at least 24 bytes without copying it. It reports
// false for any other value.
func ByteString(v codec.Value) (content []byte, ok bool) {
	const size8, size32 = 0x58, 0x5a // heads of byte strings, by the width of their size
	data := v.Bytes()
	if !wire.IsCBORBased(v.Codec()) || len(data) < 24 || data[0] < size8 || data[0] > size32 {
		return nil, false
	}
	head := 1 + 1<<(data[0]-size8)
	size := uint64(0)
	for _, b := range data[1:head] {
		size = size<<8 | uint64(b)
	}
	if size != uint64(len(data)-head) {
		return nil, false
	}
	return slices.Clip(data[head:]), true
}
