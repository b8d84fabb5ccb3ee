package link

import (
	"crypto/tls"
	"net"
	"syscall"
)

// LimitUnsent blocks writes to c while its socket holds this many unsent bytes, where the system supports it.
func LimitUnsent(c net.Conn, bytes int) {
	if t, ok := c.(*tls.Conn); ok {
		c = t.NetConn()
	}
	if s, ok := c.(*tlsSocket); ok {
		c = s.Conn
	}
	if s, ok := c.(syscall.Conn); ok && bytes > 0 {
		limitUnsent(s, bytes)
	}
}
