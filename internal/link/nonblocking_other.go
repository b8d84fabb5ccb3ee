//go:build !unix

package link

import "syscall"

// nonblocking is not available on this system: the flusher's goroutine does all writes.
type nonblocking struct{}

func (*nonblocking) init(syscall.RawConn) {}

func (*nonblocking) available() bool { return false }

func (*nonblocking) write([]byte) int { return 0 }
