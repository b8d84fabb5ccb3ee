package link

import (
	"syscall"
	"unsafe"
)

// An ordinary system call wakes the runtime's monitor thread, in case the call blocks. In a process that is not
// saturated, that is a third of the cost of serving a request, and these sockets never block. But the monitor also preempts
// goroutines, so a raw call must not let it sleep through what follows. It never sleeps past the next timer, which makes
// raw calls safe exactly while the watchdog runs.
//
// The race detector learns only from ordinary calls that a write precedes the read at the other end.
func mayCallRaw(w *watchdog) bool { return !raceDetector && w.running() }

// readSocket is syscall.Read for a nonblocking socket.
func readSocket(fd uintptr, p []byte, w *watchdog) (int, error) {
	if mayCallRaw(w) {
		return callRaw(syscall.SYS_READ, fd, p)
	}
	return syscall.Read(int(fd), p)
}

// writeSocket is syscall.Write for a nonblocking socket.
func writeSocket(fd uintptr, p []byte, w *watchdog) (int, error) {
	if mayCallRaw(w) {
		return callRaw(syscall.SYS_WRITE, fd, p)
	}
	return syscall.Write(int(fd), p)
}

func callRaw(trap, fd uintptr, p []byte) (int, error) {
	n, _, errno := syscall.RawSyscall(trap, fd, uintptr(unsafe.Pointer(unsafe.SliceData(p))), uintptr(len(p)))
	if errno != 0 {
		return -1, errno
	}
	return int(n), nil
}
