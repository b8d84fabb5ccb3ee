package logging

import (
	"net"
	"strings"
)

// HostOf returns the host of a host:port address, or "" if addr is malformed.
func HostOf(addr string) string {
	host, _, _ := net.SplitHostPort(addr)
	return host
}

// Truncate limits untrusted text to 256 bytes before it is logged or stored.
func Truncate(text string) string { return TruncateTo(text, 256) }

// TruncateTo limits text to limit bytes. A shortened result is valid UTF-8 and does not retain the
// original's memory.
func TruncateTo(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	return strings.ToValidUTF8(strings.Clone(text[:limit]), "")
}
