//go:build !unix

package link

import (
	"errors"
	"net"
	"syscall"
)

// socketReader is not available on this system: a link waits for input in a small buffer.
type socketReader struct{}

func (*socketReader) init(net.Conn, syscall.RawConn) {}

func (*socketReader) available() bool { return false }

func (*socketReader) read(*inputBuffer) (int, error) { return 0, errors.ErrUnsupported }
