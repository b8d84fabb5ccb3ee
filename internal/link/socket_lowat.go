//go:build linux || darwin

package link

import "golang.org/x/sys/unix"

func setUnsentLimit(fd uintptr, bytes int) {
	_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, bytes) // fails unless it is a TCP socket
}
