package link

import "syscall"

// tcpNotsentLowat is TCP_NOTSENT_LOWAT, which package syscall does not name.
const tcpNotsentLowat = 25

// limitUnsent blocks writes while the socket holds this many unsent bytes. Unlike a small
// send buffer, this does not throttle high-latency connections.
func limitUnsent(s syscall.Conn, bytes int) {
	if raw, err := s.SyscallConn(); err == nil {
		// If this fails, pings and pongs wait longer behind large messages, but the link works.
		_ = raw.Control(func(fd uintptr) {
			_ = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, tcpNotsentLowat, bytes)
		})
	}
}
