//go:build linux || darwin

package link

import "golang.org/x/sys/unix"

// setUnsentLimit makes writes block while the socket holds this many unsent bytes. The backlog then stays in the link's
// queue, where small messages can overtake large ones.
func setUnsentLimit(fd uintptr, bytes int) {
	_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, bytes) // fails unless it is a TCP socket
}
