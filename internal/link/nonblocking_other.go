//go:build !unix

package link

import "net"

// nonblocking is not available on this system: the flusher's goroutine does all writes.
type nonblocking struct{}

func newNonblocking(net.Conn, *watchdog) *nonblocking { return nil }

func (*nonblocking) write([]byte) int { return 0 }
