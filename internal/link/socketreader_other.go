//go:build !unix

package link

import (
	"errors"
	"net"
)

// socketReader is not available on this system: a link waits for input in a small buffer.
type socketReader struct{}

func newSocketReader(net.Conn, *watchdog) *socketReader { return nil }

func (*socketReader) read([]byte) (int, error) { return 0, errors.ErrUnsupported }

func (*socketReader) readPooled(*inputBuffer) (int, error) { return 0, errors.ErrUnsupported }
