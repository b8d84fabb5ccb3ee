package link

import "golang.org/x/sys/unix"

// receiveBufferLock is the bit of SO_BUF_LOCK that turns off the autotuning of the receive buffer. SO_RCVBUF sets it.
const receiveBufferLock = 2

// shrinkReceiveBuffer fixes the receive buffer at bytes if more than that is unread, and returns its earlier size. It
// leaves a buffer alone that is fixed already, or that the kernel could not restore.
func shrinkReceiveBuffer(fd uintptr, bytes int) (earlier int, ok bool) {
	s := int(fd)
	if unread, err := unix.IoctlGetUint32(s, unix.SIOCINQ); err != nil || int(unread) <= bytes {
		return 0, false
	}
	if locks, err := unix.GetsockoptInt(s, unix.SOL_SOCKET, unix.SO_BUF_LOCK); err != nil || locks&receiveBufferLock != 0 {
		return 0, false
	}
	earlier, err := unix.GetsockoptInt(s, unix.SOL_SOCKET, unix.SO_RCVBUF)
	return earlier, err == nil && unix.SetsockoptInt(s, unix.SOL_SOCKET, unix.SO_RCVBUF, bytes) == nil
}

// restoreReceiveBuffer undoes shrinkReceiveBuffer. If a step fails, the link works with the smaller buffer.
func restoreReceiveBuffer(fd uintptr, earlier int) {
	s := int(fd)
	if locks, err := unix.GetsockoptInt(s, unix.SOL_SOCKET, unix.SO_BUF_LOCK); err == nil {
		_ = unix.SetsockoptInt(s, unix.SOL_SOCKET, unix.SO_BUF_LOCK, locks&^receiveBufferLock)
	}
	// Autotuning enlarges a buffer only when the throughput exceeds its earlier peak, which a small buffer prevents. SO_RCVBUF
	// is no remedy, because net.core.rmem_max caps it. But Linux also enlarges a buffer to hold its low-water mark, and does
	// not shrink it when the mark is lowered again.
	_ = unix.SetsockoptInt(s, unix.SOL_SOCKET, unix.SO_RCVLOWAT, earlier)
	_ = unix.SetsockoptInt(s, unix.SOL_SOCKET, unix.SO_RCVLOWAT, 1)
}
