package link

import (
	"net"
	"syscall"
)

const (
	// maxUnsent is how many bytes may wait in a TCP socket for their turn on the network. Small messages cannot
	// overtake them, and at 10 Mbit/s they take 26 ms. Bytes in flight do not count, so the system can still size
	// the buffers for the path. Less would wake the writer more often than once per chunk, for no gain in latency.
	maxUnsent = 32 << 10

	// unixSendBuffer is the send buffer size of a Unix socket, which no system tunes. macOS would choose 8 KiB.
	unixSendBuffer = 128 << 10
)

// configureSocket applies Config.SendBuffer to the socket below c, if there is one.
func configureSocket(c net.Conn, sendBuffer int, framed bool) {
	if sendBuffer < 0 {
		return
	}
	socket := innermost(c)
	_, unix := socket.(*net.UnixConn)
	switch {
	case sendBuffer > 0 && framed:
		setBuffers(socket, sendBuffer)
	case sendBuffer > 0:
		LimitUnsent(socket, 4*min(sendBuffer, 1<<28))
	case unix:
		setBuffers(socket, unixSendBuffer)
	default:
		// Where LimitUnsent is not supported, the system's own tuning remains. Falling back to a fixed buffer size
		// would cap the throughput.
		LimitUnsent(socket, maxUnsent)
	}
}

// setBuffers fixes the send buffer at bytes and the receive buffer at twice that, which turns off autotuning.
func setBuffers(socket net.Conn, bytes int) {
	s, ok := socket.(interface {
		SetWriteBuffer(bytes int) error
		SetReadBuffer(bytes int) error
	})
	if ok {
		// If this fails, the link works with the system's sizes.
		_ = s.SetWriteBuffer(bytes)
		_ = s.SetReadBuffer(2 * bytes)
	}
}

// LimitUnsent blocks writes to c while its socket holds this many unsent bytes, where the system supports it.
func LimitUnsent(c net.Conn, bytes int) {
	s, ok := innermost(c).(syscall.Conn)
	if !ok {
		return
	}
	if raw, err := s.SyscallConn(); err == nil {
		// If this fails, small messages wait longer behind large ones, but the connection works.
		_ = raw.Control(func(fd uintptr) { setUnsentLimit(fd, bytes) })
	}
}

// innermost returns the connection below all wrappers that have a NetConn method, as a tls.Conn does.
func innermost(c net.Conn) net.Conn {
	for {
		wrapper, ok := c.(interface{ NetConn() net.Conn })
		if !ok {
			return c
		}
		c = wrapper.NetConn()
	}
}

// bareSocket returns the descriptor of c, or nil if c is not a plain socket: I/O must not bypass a wrapper.
func bareSocket(c net.Conn) syscall.RawConn {
	var raw syscall.RawConn // stays nil after an error
	switch c := c.(type) {
	case *net.TCPConn:
		raw, _ = c.SyscallConn()
	case *net.UnixConn:
		raw, _ = c.SyscallConn()
	}
	return raw
}
