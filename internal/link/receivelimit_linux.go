package link

import "golang.org/x/sys/unix"

// receiveBufferLock is the bit of SO_BUF_LOCK that turns off the autotuning of the receive buffer. SO_RCVBUF sets it.
const receiveBufferLock = 2

// unreadBytes returns what the socket has received for its reader, or 0 if that is unknown.
func unreadBytes(fd uintptr) int64 {
	n, _ := unix.IoctlGetUint32(int(fd), unix.SIOCINQ)
	return int64(n)
}

// shrinkReceiveBuffer fixes the receive buffer at bytes, and returns its earlier size. It returns 0 for a buffer that it
// leaves alone, because that is fixed already, or because the kernel could not restore it.
func shrinkReceiveBuffer(fd uintptr, bytes int) (earlier int) {
	s := int(fd)
	locks, err := unix.GetsockoptInt(s, unix.SOL_SOCKET, unix.SO_BUF_LOCK)
	if err != nil || locks&receiveBufferLock != 0 {
		return 0
	}
	if unix.SetsockoptInt(s, unix.SOL_SOCKET, unix.SO_BUF_LOCK, locks) != nil { // an emulator may support only reading it
		return 0
	}
	earlier, err = unix.GetsockoptInt(s, unix.SOL_SOCKET, unix.SO_RCVBUF)
	if err != nil || unix.SetsockoptInt(s, unix.SOL_SOCKET, unix.SO_RCVBUF, bytes) != nil {
		return 0
	}
	return earlier
}

// restoreReceiveBuffer undoes shrinkReceiveBuffer. If a step fails, the link works with a smaller buffer.
//
// It must restore the size itself. Autotuning enlarges a buffer only when the throughput exceeds its earlier peak, which a
// small buffer prevents.
func restoreReceiveBuffer(fd uintptr, earlier int) {
	s := int(fd)
	_ = unix.SetsockoptInt(s, unix.SOL_SOCKET, unix.SO_RCVBUF, earlier/2) // Linux doubles it
	if locks, err := unix.GetsockoptInt(s, unix.SOL_SOCKET, unix.SO_BUF_LOCK); err == nil {
		_ = unix.SetsockoptInt(s, unix.SOL_SOCKET, unix.SO_BUF_LOCK, locks&^receiveBufferLock)
	}
	// net.core.rmem_max may have capped that size. But Linux also enlarges a buffer to hold its low-water mark, and does not
	// shrink it when the mark is lowered again.
	if size, _ := unix.GetsockoptInt(s, unix.SOL_SOCKET, unix.SO_RCVBUF); size < earlier&^1 {
		_ = unix.SetsockoptInt(s, unix.SOL_SOCKET, unix.SO_RCVLOWAT, earlier)
		_ = unix.SetsockoptInt(s, unix.SOL_SOCKET, unix.SO_RCVLOWAT, 1)
	}
	_ = unix.SetsockoptInt(s, unix.IPPROTO_TCP, unix.TCP_WINDOW_CLAMP, earlier) // the window's bound may have shrunk too
}
